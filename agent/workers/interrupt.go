package workers

import (
	"yr/agent/calls"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
)

// Cancelling a delivered call without killing its worker. Only the worker knows whether the call has started.

// Interrupt implements calls.Worker.
func (w *Worker) Interrupt(c *calls.Call) {
	switch language := w.Job.LanguageOf(w.Options); {
	case !w.Connected() || w.ending != "":
	case w.Instance.IsZero() && w.load.Concurrency == 1:
		w.recall() // a cancelled call fails when it is returned
	case language == "python", language == "go": // other workers do not know CANCEL
		w.sendMessage(wire.Cancel, &wirepb.Cancel{Ids: [][]byte{c.ID[:]}})
		if p, _ := w.process.local(); p != nil {
			p.announceCancel()
		}
	}
}

// Raise implements calls.Worker. Only Python's main thread can be interrupted.
func (w *Worker) Raise(c *calls.Call) bool {
	if !w.Connected() || w.load.Concurrency > 1 || w.Job.LanguageOf(w.Options) != "python" {
		return false
	}
	w.sendMessage(wire.Cancel, &wirepb.Cancel{Ids: [][]byte{c.ID[:]}, Raise: true})
	return true
}

// announceCancel makes the process read its connection before it starts another call. It reads nothing while native
// code holds Python's interpreter lock, and would otherwise go straight on to the cancelled call.
func (p *localProcess) announceCancel() {
	const flagOffset, checksOffset = 9, 17
	p.setFlag(flagOffset, checksOffset)
}
