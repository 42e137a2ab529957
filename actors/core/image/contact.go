package image

// Contact says whether a site that its failover mirror gates can rule out that the other site has taken over (V15).
// It is not stored, so every process start and every new controller begins with ContactUnknown.
type Contact int8

const (
	ContactUnknown Contact = 0
	InContact      Contact = 1 // it has heard from the mirror or the witness within the timeout, or it is not gated
	Isolated       Contact = 2
	// TookOverEmpty is InContact at a site that has taken over and is not followed yet. It may have no topic that shows this (V44).
	TookOverEmpty Contact = 3
	// Overruled is a site that acknowledges alone, while the other serves the clients after a forced failover (V25).
	Overruled Contact = 4
	// Following is InContact at a standby whose only writable topics were stopped or excluded. It needs FeatureLevel3 (V44).
	Following Contact = 5
)

// RulesOutTakeover reports whether the site knows that the other has not taken over.
func (c Contact) RulesOutTakeover() bool {
	return c == InContact || c == TookOverEmpty || c == Following
}

// ContactChanged replaces Image.Contact. It needs FeatureLevel2.
type ContactChanged struct{ Contact Contact }

func (ContactChanged) isFact() {}

// BehindChanged replaces Image.Behind. Like the contact, it is not stored. It needs FeatureLevel3.
type BehindChanged struct{ Behind bool }

func (BehindChanged) isFact() {}
