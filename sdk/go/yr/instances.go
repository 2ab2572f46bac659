package yr

import (
	"slices"
	"sync"
	"sync/atomic"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
)

// made is what a client knows of an instance that it made or found.
type made struct {
	language Language
	name     string // of its class, for errors
	number   uint32 // by which calls name it

	failsFast bool // Options.FailIfUnreachable

	ready chan struct{} // closed when it runs, or never will; the next three do not change after that
	id    core.ID
	err   error
	build []string // the uploads of an instance that was found by its name

	over chan struct{} // closed when it has ended; why does not change after that
	why  error

	users atomic.Int32 // of the number: the handle, the CREATE frame, and calls that have not ended

	// Until it is ready, guarded by instances.mu.
	create []byte // the CREATE frame
	deps   []*object
}

// instances are those that a client can call.
type instances struct {
	c *Client

	otherBuilds sync.Map // the IDs of which it has warned

	mu      sync.Mutex // taken last
	known   map[core.ID][]*made
	waiting map[core.ID][]*made // for what becomes of this instance: they were made, or are somebody with their name
}

// fresh is an instance of which the daemon knows nothing yet.
func (c *Client) fresh(language Language, name string) *made {
	m := &made{language: language, name: name, number: c.numbers.take(), ready: make(chan struct{}), over: make(chan struct{})}
	m.users.Store(1)
	return m
}

// add notes an instance, before the daemon can say anything of it.
func (is *instances) add(m *made) {
	is.mu.Lock()
	defer is.mu.Unlock()
	if m.create == nil {
		is.known[m.id] = append(is.known[m.id], m)
		return
	}
	m.users.Add(1) // until it is known what became of it
	is.waiting[m.id] = append(is.waiting[m.id], m)
}

// unuse counts one user less. Behind the last one the number may stand for another instance; this one lives on.
func (is *instances) unuse(m *made) {
	if m.users.Add(-1) > 0 {
		return
	}
	is.mu.Lock()
	is.known[m.id] = slices.DeleteFunc(is.known[m.id], func(other *made) bool { return other == m })
	if len(is.known[m.id]) == 0 {
		delete(is.known, m.id)
	}
	is.mu.Unlock()
	is.c.numbers.give(m.number)
}

// event takes the news of an instance.
func (is *instances) event(_ wire.Header, body []byte) {
	e := &wirepb.InstanceEvent{}
	if wire.DecodeMessage(wire.Instance, body, e) != nil || len(e.GetInstanceId()) != core.IDLen {
		return
	}
	id, state := core.ID(e.GetInstanceId()), core.InstanceState(e.GetState()) //nolint:gosec // a small number
	now := id                                                                 // who it is: somebody else may have its name
	if bound := e.GetBoundTo(); len(bound) == core.IDLen {
		now = core.ID(bound)
	}
	is.mu.Lock()
	waiting := is.waiting[id]
	if len(e.GetBuild()) > 0 {
		for _, m := range waiting {
			m.build = e.GetBuild()
		}
	}
	delete(is.waiting, id)
	if state != core.StateRunning && state != core.StateFailed && !state.Ended() {
		if len(waiting) > 0 { // what becomes of that one becomes of this one
			is.waiting[now] = append(is.waiting[now], waiting...)
		}
		is.mu.Unlock()
		return
	}
	var deps []*object
	for _, m := range waiting {
		deps = append(deps, m.deps...)
		m.id, m.create, m.deps = now, nil, nil
		is.known[now] = append(is.known[now], m)
		if state != core.StateRunning {
			m.err = is.eventError("create "+m.name, e)
		}
		close(m.ready)
	}
	if state.Ended() {
		for _, m := range is.known[id] {
			if !isClosed(m.over) {
				m.why = is.eventError(m.name, e)
				close(m.over)
			}
		}
	}
	is.mu.Unlock()
	for _, m := range waiting {
		is.unuse(m)
	}
	for _, o := range deps {
		is.c.objects.drop(o)
	}
}

func (is *instances) eventError(op string, e *wirepb.InstanceEvent) error {
	o := object{name: op, value: wire.Value{Kind: wire.Failed, Code: core.Code(e.GetStatus().GetCode()), Data: []byte(e.GetStatus().GetMessage())}}
	if len(e.GetError()) > 0 {
		o.value.Data = e.GetError()
	} else if e.GetCause() != "" {
		o.value.Data = []byte(e.GetCause())
	}
	if o.value.Code == core.OK {
		o.value.Code = core.InstanceExited
	}
	return o.failure(is.c.session)
}

// joined gives every instance its number again. In another session those that are being made never
// will be; of the others the daemon says what has become.
func (is *instances) joined(resumed bool) {
	var frames []byte
	is.mu.Lock()
	for _, list := range is.known {
		for _, m := range list {
			frames = m.bind(frames)
		}
	}
	for _, list := range is.waiting {
		for _, m := range list {
			if resumed {
				frames = append(frames, m.create...)
			} else {
				m.fail(core.E("create "+m.name, core.InstanceExited, "the node's daemon was started anew meanwhile; make it again"))
			}
		}
	}
	if !resumed {
		clear(is.waiting)
	}
	is.mu.Unlock()
	is.c.session.Send(0, func(dst []byte) []byte { return append(dst, frames...) })
}

// end is told that the client is closed.
func (is *instances) end(cause error) {
	is.mu.Lock()
	defer is.mu.Unlock()
	for _, list := range is.waiting {
		for _, m := range list {
			m.fail(cause)
		}
	}
	clear(is.waiting)
	for _, list := range is.known {
		for _, m := range list {
			if !isClosed(m.over) {
				m.why = cause
				close(m.over)
			}
		}
	}
}

// fail ends the wait for an instance that will not be; mu is held. Its number is used up.
func (m *made) fail(err error) {
	m.err, m.create, m.deps = err, nil, nil
	close(m.ready)
}

// bind appends the frame that gives a known instance its number.
func (m *made) bind(dst []byte) []byte {
	return wire.AppendMessage(dst, wire.Bind, 0, &wirepb.Bind{Number: m.number, InstanceId: m.id[:], FailIfUnreachable: m.failsFast})
}

// numbers stand for functions and instances in a session, which has a million of them.
type numbers struct {
	mu   sync.Mutex
	last uint32
	free []uint32
}

func (ns *numbers) take() uint32 {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if n := len(ns.free); n > 0 {
		number := ns.free[n-1]
		ns.free = ns.free[:n-1]
		return number
	}
	ns.last++
	return ns.last
}

func (ns *numbers) give(number uint32) {
	ns.mu.Lock()
	ns.free = append(ns.free, number)
	ns.mu.Unlock()
}
