package front

import (
	"lockstep/actors/core/controller"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// askController reports a failed controller as a timeout, because the command may have taken effect.
func (f *Front) askController(request shell.Request[controller.Command, controller.Done], reply func(controller.Done)) {
	shell.Ask(f.cluster.ToController(), request, func(done controller.Done, failed *shell.Failed) {
		if failed != nil {
			done.Code, done.Text = perr.RequestTimedOut, failed.Text
		}
		reply(done)
	})
}
