package yr

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"yr/pkg/wire"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
)

// object is what this program knows of one that it refers to: a result that is still to come,
// a value, or the reason why there is none. A call is known by its result.
type object struct {
	position uint64 // among the calls of the client; the ID of a generator does not tell it

	id    core.ID
	name  string // of the function, or what else it is, for errors
	epoch uint64 // of objects, when it was made

	cancel    cancelMode  // of a call
	isWatched atomic.Bool // a worker counts as waiting for it, because Done was called

	// ready is closed when value is known, which does not change after that.
	ready chan struct{}
	value wire.Value // its bytes are this process's own
	err   error      // instead: what went wrong in this process

	// The rest is guarded by objects.mu.

	refs  int       // of this program
	asked bool      // the value will come
	call  []byte    // the CALL frame, until its result is here
	deps  []*object // that the call needs: a restarted daemon learns of them from us
	stop  func() bool
	cause error      // the context of the call has ended
	items *itemQueue // of a generator

	location

	instance *made       // that is called; nil: a function
	function *definition // keeps its number for a resent call

	inline uint64 // bytes that it counts for in objects.inline
}

// objects are those that a client refers to. The daemon counts one reference to each, whatever
// happens in this process.
type objects struct {
	c *Client

	mu      sync.Mutex
	held    map[core.ID]*object
	prefix  core.Prefix
	seq     uint64
	rooms   idRanges
	credit  int           // unfinished calls that the daemon allows
	calls   int           // unfinished ones
	room    chan struct{} // closed and replaced when a call may be made again; nil: nobody waits
	epoch   uint64        // counts sessions: what was made in one is unknown in the next
	inline  uint64        // bytes of live values that were put in their frames
	dropped []core.ID     // references to give back with the next frames
	unread  []*object     // inside values that the daemon may not have read yet, each with a reference

	results []wire.Value // scratch of the goroutine that reads
}

func newObjects(c *Client) *objects {
	os := &objects{c: c, held: make(map[core.ID]*object)}
	c.session.Handle(wire.ResultType, os.result)
	c.session.Handle(wire.ObjectType, os.object)
	c.session.Handle(wire.Credit, os.credited)
	c.session.Handle(wire.Evict, os.evict)
	c.session.Gather(os.release)
	return os
}

// fresh is a new object with one reference, whose value is to be set; mu is held.
func (os *objects) fresh() *object {
	os.seq++
	id := os.prefix.ID(os.seq)
	return &object{id: id, name: "object " + id.String(), epoch: os.epoch, ready: closed, refs: 1, asked: true}
}

// callID names a call, and its result; mu is held.
func (os *objects) callID(o *object) core.ID {
	os.seq++
	o.position = os.seq
	if o.items != nil {
		return os.prefix.ID(os.rooms.acquire())
	}
	return os.prefix.ID(os.seq)
}

// failed is an object that never was one.
func failed(name string, err error) *object {
	return &object{name: name, err: err, ready: closed}
}

// ---- what the daemon says

// result takes the outcome of a call.
//
// hot: once per call.
func (os *objects) result(h wire.Header, body []byte) {
	if h.Flags&wire.Item != 0 {
		os.item(body)
		return
	}
	id, values, _, err := wire.DecodeResult(body, os.results[:0])
	if err != nil {
		return
	}
	os.results = values[:0]
	os.mu.Lock()
	o := os.held[id]
	if o == nil || o.call == nil {
		os.mu.Unlock()
		return
	}
	if o.items != nil && len(values) > 0 {
		o.items.noteResult(&values[0])
	}
	stop := os.ended(o)
	switch {
	case len(values) > 0 && values[0].Kind == wire.Failed && o.cause != nil:
		o.err = core.Wrap(o.name, core.CodeOf(o.cause), o.cause)
		os.settle(o, &values[0])
	case len(values) > 0:
		os.settle(o, &values[0])
	default:
		os.settle(o, &wire.Value{Kind: wire.Failed, Code: core.Internal, Data: []byte("the worker sent no value")})
	}
	os.mu.Unlock()
	if stop != nil {
		stop()
	}
}

// ended lets go of what a call needed; mu is held.
func (os *objects) ended(o *object) (stop func() bool) {
	stop = o.stop
	for _, d := range o.deps {
		os.unref(d)
	}
	if o.items != nil {
		os.rooms.release(o.id, o.items)
	}
	os.over(o)
	o.deps, o.stop = nil, nil
	os.calls--
	os.wake()
	if o.refs == 0 {
		delete(os.held, o.id)
	}
	return stop
}

// over forgets the frame of a call, and so the number in it; mu is held.
func (os *objects) over(o *object) {
	if o.call != nil && o.instance != nil {
		os.c.instances.unuse(o.instance)
	}
	o.call, o.instance, o.function = nil, nil, nil
}

// object takes the answer to a GET.
func (os *objects) object(_ wire.Header, body []byte) {
	var v wire.Value
	id, _, err := wire.DecodeObject(body, &v)
	if err != nil {
		return
	}
	os.mu.Lock()
	defer os.mu.Unlock()
	if o := os.held[id]; o != nil && o.call == nil {
		os.settle(o, &v)
		o.located(&v, nil)
	}
}

// settle gives an object its value, once; mu is held.
func (os *objects) settle(o *object, v *wire.Value) {
	select {
	case <-o.ready:
		return
	default:
	}
	o.value = *v
	o.value.Data, o.value.Contains = slices.Clone(v.Data), slices.Clone(v.Contains)
	close(o.ready)
}

func (os *objects) credited(_ wire.Header, body []byte) {
	window, err := wire.DecodeCredit(body)
	if err != nil {
		return
	}
	os.mu.Lock()
	os.credit = int(window)
	os.wake()
	os.mu.Unlock()
}

// wake lets go on who waits for room, when there is some; mu is held.
func (os *objects) wake() {
	if os.room != nil && os.calls < os.credit {
		close(os.room)
		os.room = nil
	}
}

// enter waits until the daemon takes another call.
func (os *objects) enter(ctx context.Context) error {
	os.mu.Lock()
	for os.calls >= os.credit {
		if os.room == nil {
			os.room = make(chan struct{})
		}
		room := os.room
		os.mu.Unlock()
		if err := os.c.awaitEither(ctx, room, nil); err != nil {
			return err
		}
		os.mu.Lock()
	}
	os.mu.Unlock()
	return nil
}

// ---- references

// ref counts one more reference of this program; mu is held.
func (os *objects) ref(o *object) *object {
	o.refs++
	return o
}

// unref counts one less. With the last one the daemon's goes, too; mu is held.
func (os *objects) unref(o *object) {
	if o.refs--; o.refs > 0 || os.held[o.id] != o {
		return
	}
	os.dropped = append(os.dropped, o.id)
	if o.call == nil {
		delete(os.held, o.id)
		os.inline -= o.inline
	}
}

// drop is unref for whom the lock is not.
func (os *objects) drop(o *object) {
	os.mu.Lock()
	os.unref(o)
	os.mu.Unlock()
}

// release adds a frame with the references that were dropped.
func (os *objects) release(dst []byte) []byte {
	os.mu.Lock()
	defer os.mu.Unlock()
	for ids := range slices.Chunk(os.dropped, releaseAtOnce) {
		dst = wire.AppendIDs(dst, wire.Release, 0, ids)
	}
	os.dropped = os.dropped[:0]
	return dst
}

const releaseAtOnce = 10_000

// adopt makes a reference of an identifier that came in a value. Whoever calls has a reference
// to that value, so that the object lives.
func (os *objects) adopt(id core.ID) *Ref {
	os.mu.Lock()
	o := os.held[id]
	if o != nil && o.refs > 0 {
		os.ref(o)
		os.mu.Unlock()
		return newRef(os.c, o)
	}
	if o == nil {
		o = &object{id: id, name: "object " + id.String(), epoch: os.epoch, ready: make(chan struct{})}
		os.held[id] = o
	}
	os.ref(o)
	os.mu.Unlock()
	os.c.session.Send(0, func(dst []byte) []byte { return wire.AppendIDs(dst, wire.Retain, 0, []core.ID{id}) })
	return newRef(os.c, o)
}

// await waits for the value of an object, asking for it if nobody sends it by itself.
func (os *objects) await(ctx context.Context, o *object) error {
	select {
	case <-o.ready:
		return nil
	default:
	}
	os.mu.Lock()
	ask := !o.asked
	o.asked = true
	os.mu.Unlock()
	if ask { // if the connection breaks meanwhile, sayAgain asks
		if err := os.c.session.Post(ctx, 0, func(dst []byte) []byte { return wire.AppendIDs(dst, wire.Get, 0, []core.ID{o.id}) }); err != nil {
			os.mu.Lock()
			o.asked = false
			os.mu.Unlock()
			return err
		}
	}
	os.c.session.Spin(func() bool { return isClosed(o.ready) })
	return os.c.awaitEither(ctx, o.ready, nil)
}

// awaitEither waits for the progress of other calls. A worker lends its CPU to them meanwhile.
func (c *Client) awaitEither(ctx context.Context, first, second chan struct{}) error {
	if isClosed(first) {
		return nil
	}
	c.countWaiting(1)
	defer c.countWaiting(-1)
	select {
	case <-first:
	case <-second:
	case <-ctx.Done():
		return session.Ended(ctx)
	}
	return nil
}

// ---- another connection

// joined tells a restarted daemon what this program has and waits for. In another session
// all of it is lost.
func (os *objects) joined(resumed bool) {
	w := os.c.session.Welcome()
	os.mu.Lock()
	os.credit, os.dropped = max(1, int(w.GetCredit())), nil
	if !resumed {
		os.prefix = core.Prefix([]byte(w.GetPrefix()))
		os.lose(&Error{Op: "yr", Code: core.Communication, Msg: "the session was lost, with what it had", Err: os.c.session.Parted()})
	}
	frames := os.sayAgain(wire.AppendIDs(nil, wire.Evicted, 0, nil)) // the first frame says that it answers EVICT
	os.mu.Unlock()
	os.c.session.Send(0, func(dst []byte) []byte { return append(dst, frames...) })
}

// sayAgain says values before the calls that need them; mu is held.
func (os *objects) sayAgain(dst []byte) []byte {
	var wanted, calls []core.ID
	for id, o := range os.held {
		switch v, known := o.present(); {
		case o.call != nil:
			calls = append(calls, id)
			continue
		case o.refs == 0:
			continue
		case !known && o.request == nil:
		case known && isClosed(o.ready):
			dst = wire.AppendObject(dst, wire.PutType, wire.Announce, id, &v)
			continue
		case o.asked || !known:
			wanted = append(wanted, id)
		}
		dst = wire.AppendIDs(dst, wire.Retain, 0, []core.ID{id})
	}
	if len(wanted) > 0 {
		dst = wire.AppendIDs(dst, wire.Get, 0, wanted)
	}
	slices.SortFunc(calls, func(a, b core.ID) int { return cmp.Compare(os.held[a].position, os.held[b].position) })
	for _, id := range calls {
		o := os.held[id]
		if o.items != nil {
			dst = wire.AppendTaken(dst, id, o.items.received)
		}
		dst = wire.AppendAgain(dst, o.call, wire.Resent)
		if o.cause != nil {
			dst = o.appendCancel(dst)
		}
		if o.refs == 0 {
			dst = wire.AppendIDs(dst, wire.Release, 0, []core.ID{id})
		}
	}
	return dst
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// lose ends everything that is pending, and forgets what the daemon had; mu is held.
func (os *objects) lose(cause error) {
	for id, o := range os.held {
		delete(os.held, id)
		os.over(o)
		o.deps = nil
		o.located(&wire.Value{}, cause)
		if !isClosed(o.ready) {
			o.err = cause
			close(o.ready)
		}
	}
	os.calls, os.inline, os.rooms = 0, 0, idRanges{}
	os.epoch++
	os.wake()
}

// end is lose when the client is closed.
func (os *objects) end(cause error) {
	os.mu.Lock()
	os.lose(cause)
	os.mu.Unlock()
}
