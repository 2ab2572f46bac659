package workers

// The fence on a worker's progress page.
//
// The worker writes its progress and then reads the fence. The agent writes the fence and then reads the progress.
// A processor may reorder either pair, and a call would then run twice. Python has no barrier, and one would cost
// every call. So the agent has the kernel execute a barrier in all processes between its write and its read.

import (
	"context"
	"sync/atomic"

	"yr/pkg/kernel"
)

// fence makes the process return its next call unstarted. It reports false if the SDK does not check the fence.
// If the kernel refuses the barrier, fenceVisible stays false, and the calls wait for the worker's answer to RECALL.
func (p *localProcess) fence() bool {
	const fenceOffset, checksOffset = 8, 16
	if !p.setFlag(fenceOffset, checksOffset) {
		return false
	}
	visible := new(atomic.Bool) // the barrier of an earlier fence must not count for this one
	p.fenceVisible = visible
	p.w.table.loop.Go(func(context.Context) { visible.Store(kernel.MemoryBarrier() == nil) })
	return true
}
