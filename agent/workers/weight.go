package workers

import (
	"time"

	"yr/agent/dispatch"
)

// A pool's local worker gets the CPU weight of its reservation once it computes. With short calls it only takes turns
// with its caller and the daemon, and a greater weight would take the CPU from those two.

// weighAfter is how much time a worker spends in long calls before it gets its weight.
const weighAfter = 250 * time.Millisecond

// countCall takes the duration of a finished call. Short calls make up for long ones, which a busy machine causes too.
//
// hot: once per chunk of results.
func (w *Worker) countCall(took time.Duration) {
	if took >= dispatch.Window {
		w.computed += took
	} else {
		w.computed = max(0, w.computed-dispatch.Window)
	}
}

func (w *Worker) weighIfComputing() {
	if w.weighted || w.isRemote() {
		return
	}
	runsSinceRestart := len(w.adopted) > 0
	switch left := weighAfter - w.computed - w.load.Running(w.table.loop.Now()); {
	case runsSinceRestart || left <= 0:
		w.weighted = true
		w.table.opt.Launcher.ApplyWeight(w.ID)
	case w.load.Len() > 0:
		w.TickIn(left)
	}
}
