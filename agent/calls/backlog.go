package calls

import (
	"cmp"
	"time"

	"yr/pkg/wire"
)

// Flow control within a job. A call that reads large objects is a consumer. Consumers run before other calls, and
// producers wait while too much data waits for consumers, so a pipeline needs memory for only a part of its data.

const (
	// minInput is the size from which a call's arguments make it a consumer.
	minInput = 64 << 10
	// backlogShare is the part of each node's store that may wait for a job's consumers.
	backlogShare = 4
	// stallTimeout is how long producers wait for consumers that do not advance. Those might wait for a producer.
	stallTimeout = 5 * time.Second
)

// backlog is the input of a job's consumers that wait only for a worker.
type backlog struct {
	bytes      uint64
	advancedAt time.Time
}

// MarkQueued records that the call waits only for a worker.
//
// hot: once per call.
func (c *Call) MarkQueued() {
	c.state = Queued
	if c.input > 0 {
		return
	}
	var input uint64
	for i := range int(c.nvals) {
		// Only results count: a call's own pickled arguments are no output of a producer.
		if o := c.table.objects.Get(c.deps.At(i)); o != nil && (c.flags&wire.ArgsBlob == 0 || i < int(c.nvals)-1) {
			input += o.Size() / uint64(max(1, o.Holds())) //nolint:gosec,nolintlint // positive
		}
	}
	c.consumer = input >= minInput
	if c.consumer {
		b := c.table.backlogs[c.Job]
		c.input, c.table.backlogs[c.Job] = input, backlog{b.bytes + input, cmp.Or(b.advancedAt, c.table.loop.Now())}
	}
}

func (c *Call) leaveBacklog() {
	if c.input == 0 {
		return
	}
	t := c.table
	if left := t.backlogs[c.Job].bytes - c.input; left > 0 {
		t.backlogs[c.Job] = backlog{left, t.loop.Now()}
	} else {
		delete(t.backlogs, c.Job)
	}
	c.input = 0
}

// Rank implements dispatch.Call: deeply nested calls come first, and then consumers.
func (c *Call) Rank() int {
	if c.consumer {
		return 2*c.Depth() + 1
	}
	return 2 * c.Depth()
}

// Throttled reports whether the call of a producer should wait. Consumers and nested calls never do.
func (c *Call) Throttled() bool {
	t := c.table
	b, waits := t.backlogs[c.Job]
	return waits && c.Rank() == 0 && t.loop.Since(b.advancedAt) < stallTimeout &&
		b.bytes > t.objects.Capacity()/backlogShare*uint64(c.Job.NodeCount()) //nolint:gosec // positive
}
