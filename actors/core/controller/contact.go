package controller

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// NoteContact publishes image.Contact and stores nothing. It needs image.FeatureLevel2. Answered with Done.
type NoteContact struct {
	Ref     core.RequestID
	Contact image.Contact
}

func (NoteContact) isCommand() {}

func noteContact(c NoteContact) outcome {
	return reply(publish(outcome{}, image.ContactChanged{Contact: c.Contact}), Done{Ref: c.Ref})
}

// NoteBehind publishes image.Behind and stores nothing. It needs image.FeatureLevel3. Answered with Done.
type NoteBehind struct {
	Ref    core.RequestID
	Behind bool
}

func (NoteBehind) isCommand() {}

func noteBehind(c NoteBehind) outcome {
	return reply(publish(outcome{}, image.BehindChanged{Behind: c.Behind}), Done{Ref: c.Ref})
}
