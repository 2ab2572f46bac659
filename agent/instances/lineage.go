package instances

import (
	"bytes"
	"cmp"
	"math"

	"google.golang.org/protobuf/proto"

	"yr/agent/calls"
	"yr/agent/jobs"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
)

// Lost items of a method are reconstructed by calling the method again. Items can outlive an instance that ends with
// its last handle. Such an instance gets a substitute, because keeping it alive would keep its resources from other work.

// substituteIdleSeconds is how long a substitute waits for further calls.
const substituteIdleSeconds = 1

// blueprint is what a substitute is created from.
type blueprint struct {
	message    *wirepb.Create
	code       *jobs.Code
	retained   bool      // the code is kept until the job ends
	dropped    bool      // the instance has ended because its last handle was dropped
	substitute *Instance // the latest one, or nil
}

// Reruns implements calls.Stateful. An instance that is never restarted repeats a call only if its options say so.
func (m mailbox) Reruns(c *calls.Call) uint32 {
	attempts := cmp.Or(c.MaxAttempts, m.in.options.GetMethodAttempts())
	mayRepeat := m.in.restartable() || attempts > 0 && !m.in.resolve().stopping()
	if m.in.proxy != nil || !mayRepeat {
		return 0
	}
	return cmp.Or(attempts, math.MaxInt32) - 1
}

// PrepareReruns implements calls.Stateful.
func (m mailbox) PrepareReruns() (needed wire.IDs) {
	b := m.in.blueprint
	if b == nil {
		return nil
	}
	if !b.retained {
		b.retained = true
		b.code.Retain()
	}
	return bytes.Join(b.message.GetDeps(), nil)
}

// RerunTarget implements calls.Stateful.
func (m mailbox) RerunTarget() calls.Target {
	in := m.in.resolve()
	t, b := in.table, in.blueprint
	if b == nil || !b.dropped || in.job.Ended() {
		return in.Target()
	}
	if b.substitute == nil || b.substitute.stopping() {
		message := proto.CloneOf(b.message)
		o := message.GetOptions()
		o.Name, o.HandleObject, o.EndWithHandles, o.IdleTimeoutS = "", nil, false, substituteIdleSeconds
		substitute, err := t.create(nil, t.loop.Tag.NewID(), in.job, b.code, message)
		if err != nil {
			return in.Target() // the call fails with the reason why the instance has ended
		}
		if ms := o.GetScheduleTimeoutMs(); ms >= 0 {
			substitute.scheduleBy = t.loop.Now().Add(wire.Milliseconds(ms))
		}
		b.substitute = substitute
		substitute.begin()
	}
	return b.substitute.Target()
}
