package actors

import (
	"context"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
	"yr/workloads/ownership"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// cluster runs nodes in one process on shared records. The state of its actors is a string.
type cluster struct {
	*testing.T
	records *engine.Memory
	entered chan struct{} // the action "wait" has started
	gate    chan struct{} // lets "wait" return
	flaky   sync.Map
}

// failuresOf returns how many more times the action "flaky" fails for a payload.
func (l *cluster) failuresOf(payload string) *atomic.Int64 {
	left, _ := l.flaky.LoadOrStore(payload, new(atomic.Int64))
	return left.(*atomic.Int64)
}

type node struct {
	*Actors
	*cluster
	line *faultyStore
	gone atomic.Bool // the node's host has exited
	ran  atomic.Int64
	stop func()
}

// faultyStore injects faults between a node and the records.
type faultyStore struct {
	durable.Store
	cut, mute atomic.Bool            // mute applies writes but loses their responses
	slow      atomic.Pointer[func()] // called on a read of a head, which then hangs
}

func (l *faultyStore) Get(ctx context.Context, key string) (durable.Record, bool, error) {
	if asked := l.slow.Load(); asked != nil && strings.HasPrefix(key, headsPrefix) {
		(*asked)()
		<-ctx.Done()
		return durable.Record{}, false, ctx.Err()
	}
	return l.Store.Get(ctx, key)
}

func (l *faultyStore) Apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	if l.cut.Load() {
		return durable.Result{}, durable.ErrUnavailable
	}
	result, err := l.Store.Apply(ctx, t)
	if l.mute.Load() {
		return durable.Result{}, durable.ErrUnknown
	}
	return result, err
}

func (l *faultyStore) Renew(ctx context.Context, lease durable.Lease) error {
	if l.cut.Load() {
		return durable.ErrUnavailable
	}
	return l.Store.Renew(ctx, lease)
}

func newCluster(t *testing.T) *cluster {
	t.Parallel()
	l := &cluster{T: t, records: engine.NewMemory(), entered: make(chan struct{}, 100), gate: make(chan struct{})}
	require.NoError(t, l.records.Open(t.Context()))
	t.Cleanup(func() { _ = l.records.Close(context.WithoutCancel(t.Context())) })
	return l
}

func shortLease(o *Options) { o.LeaseTTL = 400 * time.Millisecond }

func (l *cluster) node(name yr.Node, change ...func(*Options)) *node {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(l, err)
	n := &node{cluster: l, line: &faultyStore{Store: l.records}}
	o := Options{
		Member:    ownership.New(ownership.Options{Node: name, Address: listener.Addr().String(), Records: n.line, LeaseTTL: time.Minute}),
		Revisions: 1000, HistoryBytes: 1 << 20, HistoryAge: time.Hour, Attempts: 3, Timeout: time.Minute,
		Connect: func(Program) Host { return host{n} }, Published: func(string, Value) {}, Peers: listener,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		},
	}
	for _, f := range change {
		f(&o)
	}
	require.NoError(l, o.Open(l.Context()))
	l.Cleanup(func() { _ = o.Close(context.Background()) })
	n.Actors = New(o)
	n.stop = sync.OnceFunc(func() { _ = n.Close(context.Background()) })
	l.Cleanup(n.stop)
	require.NoError(l, n.Open(l.Context()))
	return n
}

// hosts registers the type of all actors of system "s".
func (n *node) hosts(change ...func(*Type)) *node {
	t := &Type{
		System: "s", Name: "s", Kind: Class, Durable: true, Snapshot: time.Hour, Idle: time.Hour, Getters: []string{"get"},
		Actions: []string{"add", "save", "tick", "wait", "fail", "hop", "send", "flaky", "set", "start"},
	}
	for _, f := range change {
		f(t)
	}
	n.gone.Store(false)
	require.NoError(n, n.Register([]*Type{t}, &Program{System: "s"}))
	n.until("a lease", func() bool { return n.lease() != 0 })
	return n
}

type host struct{ *node }

func (h host) Run(ctx context.Context, t *Turn) (Outcome, error) {
	if h.gone.Load() {
		return Outcome{}, ErrGone
	}
	h.ran.Add(1)
	out, more := Outcome{Checkpoint: t.Action == "save"}, string(t.Payload.Data)
	count, _ := strconv.Atoi(more)
	switch t.Action {
	case "tick":
		more = "."
	case "fail":
		return out, Errorf(t.To, yr.UserException, "it failed")
	case "flaky":
		if left := h.failuresOf(more).Add(-1); left >= 0 {
			return out, Errorf(t.To, []yr.Code{yr.UserException, yr.WorkerLost, yr.DeadlineExceeded}[left%3], "not yet")
		}
	case "set":
		return Outcome{State: State{Value: t.Payload}, Checkpoint: true}, nil
	case "start":
		out.Effects = []Message{{To: t.To, Task: "ship", Payload: t.Payload}}
	case "wait":
		h.entered <- struct{}{}
		select {
		case <-h.gate:
		case <-ctx.Done():
		}
	case "hop":
		if count > 0 {
			out.Next = new(message(t.To.Name, "hop", strconv.Itoa(count-1)))
		}
	case "send":
		for i := range count {
			out.Effects = append(out.Effects, message("other", "add", strconv.Itoa(i)))
		}
	}
	out.Result = text(string(t.State.Data) + more)
	out.State.Value = out.Result
	return out, nil
}

func text(s string) Value { return Value{Type: "text", Data: []byte(s)} }

func id(name string) yr.Actor { return yr.Actor{System: "s", Name: name} }

func message(name, action, payload string) Message {
	return Message{To: id(name), Action: action, Payload: text(payload)}
}

func (n *node) call(name, action, payload string) string {
	n.Helper()
	v, err := n.Call(n.Context(), message(name, action, payload))
	require.NoError(n, err)
	return string(v.Data)
}

func (n *node) fails(code yr.Code, m Message) {
	n.Helper()
	_, err := n.Call(n.Context(), m)
	require.ErrorIs(n, err, code)
}

func (n *node) send(m Message) {
	n.Helper()
	require.NoError(n, n.Send(n.Context(), m))
}

func (n *node) view(name string) yr.ActorView {
	v, err := n.Describe(id(name))
	require.NoError(n, err)
	return v
}

func (n *node) waitForState(name, state string) {
	n.Helper()
	n.until(name+" is "+state, func() bool { return n.call(name, "get", "") == state })
}

func (n *node) stored(prefix string) []durable.Record {
	page, err := n.store.page(prefix, "", 0)
	require.NoError(n, err)
	return page.Records
}

func (l *cluster) until(what string, done func() bool) {
	l.Helper()
	for begun := time.Now(); !done(); time.Sleep(5 * time.Millisecond) {
		require.Less(l, time.Since(begun), time.Minute, what)
	}
}
