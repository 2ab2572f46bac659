package instances

import (
	"context"
	"maps"
	"time"

	"yr/agent/calls"
	"yr/agent/jobs"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/pkg/retry"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// How long a proxy waits for an instance to get a new home, and how often it looks.
const (
	relocateTimeout  = 15 * time.Second
	relocateInterval = 200 * time.Millisecond
	// sameHomeAfter is when it tries the previous home again, which may have restarted or may have been unreachable.
	sameHomeAfter = time.Second
)

// proxy forwards calls to the home of an instance, which has the only mailbox.
type proxy struct {
	home    *peers.Peer // nil while it is being located
	number  uint32      // of the instance on the link
	class   string
	durable bool // the instance is recovered elsewhere if its home is lost
	known   bool // a home has sent its state; before that, durable says nothing

	failsFast bool // see FailIfUnreachable
	checking  bool // followRecord has run a moment ago

	relocateBy time.Time // when the search for its home fails; zero once a home has responded
}

// bindings is the proxies whose home is one peer.
type bindings struct {
	proxies map[yr.ID]*Instance
	last    uint32
	taken   map[uint32]bool // the numbers that were in use when last began again at 1
}

// linkNumbers is the highest number that a home of version 0.4 accepts.
const linkNumbers = 1 << 20

// nextNumber returns a number that no proxy has.
func (b *bindings) nextNumber() uint32 {
	for {
		if b.last >= linkNumbers && len(b.proxies) < linkNumbers/2 {
			b.last, b.taken = 0, map[uint32]bool{}
			for _, in := range b.proxies {
				b.taken[in.proxy.number] = true
			}
		}
		if b.last++; !b.taken[b.last] {
			return b.last
		}
	}
}

func (p *proxy) forward(c *calls.Call) {
	if p.home == nil {
		c.Park()
	} else {
		c.Forward(p.home, p.number)
	}
}

// home returns the known home of a proxy. in may be nil.
func (in *Instance) home() *peers.Peer {
	if in == nil {
		return nil
	}
	return in.proxy.home
}

func (t *Table) newProxy(id yr.ID, j *jobs.Job) *Instance {
	in := t.newInstance(id, j)
	in.proxy, t.proxies[id] = &proxy{}, in
	return in
}

// proxyByTag returns the proxy for an instance that another node has created.
func (t *Table) proxyByTag(id yr.ID, j *jobs.Job) *Instance {
	if in := t.proxies[id]; in != nil {
		return in
	}
	in := t.newProxy(id, j)
	in.setState(yr.StateCreating, "its node is being asked for it")
	t.opt.Peers.Resolve(id.Tag(), func(home *peers.Peer, err error) {
		if err == nil {
			in.bindAt(home)
		} else {
			in.relocate(yr.E("bind", yr.InstanceNotFound, "there is no instance %s: %s", id, yr.Reason(err)))
		}
	})
	return in
}

// proxyByRecord returns the proxy for an instance that has left the node which created it.
func (t *Table) proxyByRecord(id yr.ID, j *jobs.Job) *Instance {
	in := t.proxies[id]
	if in == nil {
		in = t.newProxy(id, j)
		in.relocate(errNotFound(id))
	}
	return in
}

func errNotFound(id yr.ID) error {
	return yr.E("call", yr.InstanceNotFound, "there is no instance %s: it was terminated, or its job has ended", id)
}

func (in *Instance) bindAt(home *peers.Peer) {
	b := in.table.bound.Of(home)
	in.proxy.number = b.nextNumber()
	b.proxies[in.id], in.proxy.home = in, home
	in.sendBind()
	for c := range in.queue.all.InOrder {
		in.proxy.forward(c)
	}
}

func (in *Instance) sendBind() {
	in.proxy.home.Send(wire.Bind, 0, &wirepb.Bind{Number: in.proxy.number, InstanceId: in.id[:], Counted: !in.handles.uncounted})
}

// Resync binds the instances of a restarted peer again.
func (t *Table) Resync(p *peers.Peer) {
	for _, in := range t.bound.Of(p).proxies {
		in.sendBind()
	}
}

// HandleEvent takes the state of an instance from its home.
func (t *Table) HandleEvent(home *peers.Peer, m *wirepb.InstanceEvent) error {
	id, err := yr.ParseID(string(m.GetInstanceId()))
	switch in := t.bound.Of(home).proxies[id]; {
	case err != nil:
		return yr.Wrap("instance event", yr.FrameMalformed, err)
	case in == nil:
	case m.GetMoved():
		t.opt.Objects.AfterAdmits(func() {
			if proxies := t.bound.Of(home).proxies; proxies[id] == in {
				delete(proxies, id)
				in.proxy.durable = true
				in.relocate(errNotFound(id))
			}
		})
	default:
		in.proxy.durable, in.proxy.class, in.proxy.known = in.proxy.durable || m.GetKept(), m.GetClass(), true
		in.proxy.relocateBy = time.Time{}
		if status := m.GetStatus(); len(m.GetError()) > 0 {
			in.failure = wire.Value{Kind: wire.Failed, Code: yr.Code(status.GetCode()), Serialized: true, Data: m.GetError()}
		} else if status != nil {
			in.failure = wire.Value{Kind: wire.Failed, Code: yr.Code(status.GetCode()), Data: []byte(status.GetMessage())}
		}
		in.failure.Detail = yr.Detail(m.GetStatus().GetDetail() & 0x7f)
		in.updateProxy(yr.InstanceState(m.GetState()), m.GetStatus().GetMessage()) //nolint:gosec // 0 to 13
	}
	return nil
}

// updateProxy removes a proxy whose instance has ended. Its home still answers the calls that were forwarded.
func (in *Instance) updateProxy(state yr.InstanceState, reason string) {
	t := in.table
	in.setState(state, reason)
	if state.Ended() {
		in.failCalls()
		delete(t.proxies, in.id)
		if home := in.home(); home != nil && t.bound.Of(home).proxies[in.id] == in {
			delete(t.bound.Of(home).proxies, in.id)
		}
		in.recordEnd()
	}
	in.notifyWatchers()
}

func (in *Instance) failProxy(cause error) {
	in.failure = objects.ErrorValue(cause)
	in.updateProxy(yr.StateFatal, yr.Reason(cause))
}

// PeerLost fails the proxies for a lost peer's instances, except for those that will get a new home.
func (t *Table) PeerLost(loss *peers.Loss) {
	for _, in := range t.instances { // Unbind misses those whose number a restarted daemon of the peer has reused
		maps.DeleteFunc(in.watchers, func(s *calls.Caller, _ bool) bool { return s.Peer == loss.Peer })
	}
	for _, in := range t.bound.Before(loss).proxies {
		switch {
		case in.proxy.durable:
			in.relocate(loss.Cause)
		case !in.proxy.known && t.opt.Records != nil: // its ID names the lost node, which it may have left in a drain
			in.relocate(yr.E("call", yr.Communication, "it may have run or not: %s", yr.Reason(loss.Cause)))
		default:
			in.failProxy(loss.Cause)
		}
	}
}

// relocate looks up the instance's new home in its record, and then sends the unanswered calls there.
func (in *Instance) relocate(cause error) {
	t := in.table
	if t.opt.Records == nil {
		in.failProxy(cause)
		return
	}
	var previous yr.Node
	if home := in.home(); home != nil {
		previous = home.Node
	}
	in.proxy.home = nil
	in.parkCalls()
	in.setState(yr.StateSuspend, "it is looked for: "+yr.Reason(cause))
	if in.proxy.relocateBy.IsZero() {
		in.proxy.relocateBy = t.loop.Now().Add(relocateTimeout)
	}
	timeout := in.proxy.relocateBy.Sub(t.loop.Now())
	t.loop.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		node := t.awaitNewHome(ctx, in.id, previous)
		t.loop.Do(func() {
			switch local := t.instances[in.id]; {
			case in.state.Ended():
			case node == t.loop.Node && local != nil && local.job.Tenant == in.job.Tenant:
				in.becomeLocal(local)
			case node == "" || node == t.loop.Node:
				in.failProxy(cause)
			default:
				in.bindAt(t.opt.Peers.Connect(node))
			}
		})
	})
}

func (in *Instance) parkCalls() {
	for c := range in.queue.all.InOrder {
		c.Park()
	}
}

// awaitNewHome returns "" if the instance has no record, or if that names no usable home before ctx ends.
func (t *Table) awaitNewHome(ctx context.Context, id yr.ID, previous yr.Node) yr.Node {
	for waited := time.Duration(0); ctx.Err() == nil; waited += relocateInterval {
		record, err := t.readRecord(ctx, id)
		if err == nil && record == nil {
			break
		}
		node, usable := yr.Node(record.GetNode()), err == nil
		t.loop.Do(func() {
			switch node {
			case t.loop.Node: // it is about to be revived, if it is not here
				usable = usable && t.instances[id] != nil
			case previous:
				p := t.opt.Peers.Get(node)
				usable = usable && waited >= sameHomeAfter && p != nil && p.Greeted()
			}
		})
		if usable {
			return node
		}
		retry.Sleep(ctx, relocateInterval)
	}
	return ""
}

// becomeLocal makes a proxy an alias of its instance, whose new home is this node.
func (in *Instance) becomeLocal(local *Instance) {
	delete(in.table.proxies, in.id)
	for s := range in.watchers {
		local.watch(s)
		local.sendState(s)
	}
	in.aliasOf, in.watchers = local, nil
	in.transferCalls(local)
}
