package route

import (
	"context"
	"os"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Bytes that are elsewhere, brought into this node's memory when somebody wants to read
// them. Which transfers there are, and what follows from their ends, is decided by
// agent/fetch; here are those who wait, and the goroutines that copy.

// fetchHost is the router as agent/fetch sees it.
type fetchHost struct{ r *Router }

func (h fetchHost) Restore(n *store.Name[waiter], done func(yr.Place, error)) {
	h.r.spill.Restore(n, done)
}
func (h fetchHost) Free(p yr.Place)             { h.r.freePlace(p) }
func (h fetchHost) Serve(n *store.Name[waiter]) { h.r.serve(n) }

// Copy is done in the background.
func (h fetchHost) Copy(object yr.ID, source store.Source, done func(yr.Place, error)) {
	h.r.background(func(ctx context.Context) {
		place, err := h.r.fetch(ctx, object, source)
		h.r.turn(func() { done(place, err) })
	})
}

func (h fetchHost) Home(object yr.ID) yr.Node {
	if home, granted := h.r.references.From(object); granted && h.r.isRemote(object) {
		return home.node
	}
	return ""
}

func (h fetchHost) Lost(object yr.ID, at yr.Node, cause error) {
	h.r.loseName(object, yr.E("get "+object.String(), yr.CodeOf(cause), "its bytes could not be read from node %s: %s", at, yr.Reason(cause)))
}

func (h fetchHost) Arrived(n *store.Name[waiter]) {
	h.r.counters.fetched.Add(n.Value.Place.Length)
	h.r.values.Moved(n)
	h.r.spill.Placed(n)
}

// Fail tells who waits that a value stays where it is, for lack of room here: the object
// lives on.
func (h fetchHost) Fail(w waiter, n *store.Name[waiter], cause error) {
	r := h.r
	switch {
	case w.session != nil:
		v := errorValue(yr.Wrap("get "+n.ID.String(), yr.CodeOf(cause), cause))
		w.session.queue(func(dst []byte) []byte { return wire.AppendObject(dst, wire.ObjectType, 0, n.ID, &v) })
	case w.frame != nil:
		w.frame.Arrived(0)
	case w.result != nil:
		w.result.err = cause
		w.result.arrived()
	default:
		w.call.waiting--
		r.fail(w.call, yr.Wrap("call "+w.call.name(), yr.CodeOf(cause), cause))
	}
}

// fetch copies an object from another node.
func (r *Router) fetch(ctx context.Context, id yr.ID, source store.Source) (yr.Place, error) {
	op := "fetch " + id.String()
	var room *store.Reservation
	err := r.opt.Cluster.Fetch(ctx, source.Node, id, func(size int64) ([]byte, error) {
		if uint64(size) != source.Size { //nolint:gosec // not negative
			return nil, yr.E(op, yr.FrameMalformed, "node %s has %d bytes of it, %d were announced", source.Node, size, source.Size)
		}
		if room != nil { // an earlier try broke off
			return room.Bytes(), nil
		}
		var err error
		room, err = r.reserveRoom(ctx, source.Size)
		if err != nil {
			return nil, err
		}
		return room.Bytes(), nil
	})
	if err == nil && room == nil {
		err = yr.E(op, yr.Internal, "node %s sent nothing", source.Node)
	}
	if err == nil {
		err = room.Publish()
	}
	if err != nil {
		if room != nil {
			room.Discard()
		}
		return yr.Place{}, err
	}
	return room.Place, nil
}

// roomPatience is how long a transfer waits for memory that others give back.
const roomPatience = 10 * time.Second

// reserveRoom waits for room in shared memory.
func (r *Router) reserveRoom(ctx context.Context, size uint64) (*store.Reservation, error) {
	ctx, cancel := context.WithTimeout(ctx, roomPatience)
	defer cancel()
	t := time.NewTicker(20 * time.Millisecond)
	defer t.Stop()
	for {
		room, err := r.opt.Store.Reserve(size)
		if err == nil || yr.CodeOf(err) != yr.StoreFull {
			return room, err
		}
		r.turn(func() { r.makeRoom(size) })
		select {
		case <-ctx.Done():
			return nil, err
		case <-t.C:
		}
	}
}

// here makes sure that what a call needs is in the memory of the node that runs
// it. If not, the call waits, and is ready again when it is.
func (r *Router) here(c *call, w *worker) bool {
	if w.host != nil {
		return true // values travel with the task, or the other node fetches them
	}
	for i := range c.nvals {
		if n := r.names.Get(c.deps.At(i)); n != nil && n.State == store.Ready {
			c.waiting += r.transfers.Want(n, waiter{call: c})
		}
	}
	if code := c.code(); !code.object.IsZero() {
		if n := r.names.Get(code.object); n != nil {
			c.waiting += r.transfers.Want(n, waiter{call: c})
		}
	}
	return c.waiting == 0
}

// whenHere has the results of a call brought here before its caller is told of
// them, and reports whether there is anything to bring.
func (r *Router) whenHere(s *Session, c *call) bool {
	result := &awaited{}
	for k := range int(c.returns) {
		if n := r.names.Get(c.id.Return(k)); n != nil && n.State == store.Ready && n.Value.Kind == store.Away {
			result.waits += r.transfers.Want(n, waiter{result: result})
		}
	}
	l := late{id: c.id, returns: c.returns}
	result.then = func() {
		if s.full {
			s.late = append(s.late, l)
		} else {
			s.pushLate(l)
		}
	}
	return result.waits > 0
}

// code is the code that a call runs.
func (c *call) code() *code {
	if c.fn != nil {
		return c.fn.code
	}
	if c == c.in.ctor {
		return c.in.code
	}
	return &code{}
}

// copyOf is the name of an object that a task from another node needs: it may be
// here already, or be a copy to be made. Copies are kept in the cache as long as
// there is room and their home has them.
func (r *Router) copyOf(source wire.Source) *store.Name[waiter] {
	if n := r.names.Get(source.ID); n != nil {
		return n
	}
	n := r.names.Expect(source.ID)
	if err := r.cache.Retain(source.ID, 1); err != nil {
		r.opt.Log.Error().Err(err).Msg("a copy could not be kept")
	}
	set := func(v store.Value) {
		if err := r.names.Set(n, v, nil); err != nil {
			r.opt.Log.Error().Err(err).Stringer("object", source.ID).Msg("a copy could not be named")
		}
		r.serve(n)
	}
	r.names.Hold(n)
	r.reach(source.Tag, func(at *neighbour, err error) {
		if err != nil {
			set(ownValue(&wire.Value{Kind: wire.Failed, Code: yr.CodeOf(err), Data: []byte(err.Error())}))
		} else {
			set(store.Value{Kind: store.Away, Source: &store.Source{Node: at.node, Size: source.Size}})
		}
		r.names.Unhold(n)
	})
	return n
}

// forget takes a FORGET frame: these objects are gone at home, and so are copies.
func (n *neighbour) forget(body []byte) error {
	list, err := wire.DecodeIDs(body)
	if err != nil {
		return err
	}
	for _, id := range list.List() {
		_ = n.r.cache.Release(id, 1) // an object that is not cached is nothing to forget
	}
	return nil
}

// forgetCopies gives up the copies of a node's objects: its daemon was restarted, and does not
// know any more whom to tell when they are gone.
func (n *neighbour) forgetCopies() {
	var copies []yr.ID
	n.r.cache.Each(func(name *store.Name[waiter], _ uint32) bool {
		if name.ID.Tag() == n.tag && !n.r.values.Copied(name.ID) {
			copies = append(copies, name.ID)
		}
		return true
	})
	for _, id := range copies {
		_ = n.r.cache.Release(id, 1) // it was found there just now
	}
}

// Bytes opens an object for another node's transfer. It may wait for the disk.
// release is called when the transfer is over.
func (r *Router) Bytes(ctx context.Context, id yr.ID) (f *os.File, offset, length int64, release func(), err error) {
	if err := r.awaitRecovery(ctx); err != nil { // whoever holds the object may not have said so yet
		return nil, 0, 0, nil, err
	}
	return r.bytes(ctx, id, r.names.Get)
}

// BytesOfCopy is Bytes of an object that is in memory or on its way here. It is not fetched for the one who asks.
func (r *Router) BytesOfCopy(ctx context.Context, id yr.ID) (f *os.File, offset, length int64, release func(), err error) {
	return r.bytes(ctx, id, func(id yr.ID) *store.Name[waiter] {
		if n := r.names.Get(id); n != nil && (n.Value.Kind == store.Shared || r.transfers.Has(id)) {
			return n
		}
		return nil
	})
}

// bytes is Bytes of the object that find finds, which may be one that is only being borrowed.
func (r *Router) bytes(ctx context.Context, id yr.ID, find func(yr.ID) *store.Name[waiter]) (f *os.File, offset, length int64, release func(), err error) {
	op := "read object " + id.String()
	ready := make(chan struct{}, 1)
	var n *store.Name[waiter]
	r.turn(func() {
		if n = find(id); n == nil {
			err = yr.E(op, yr.ObjectNotFound, "node %s does not have it (any more)", r.opt.Node)
			return
		}
		r.names.Hold(n)
	})
	if err != nil {
		return nil, 0, 0, nil, err
	}
	letGo := func() { r.turn(func() { r.names.Unhold(n) }) }
	here := func() bool { return n.State != store.Pending && n.Value.Kind != store.Away }
	for range 2 { // what is borrowed has its value first, and then its bytes
		r.turn(func() {
			if here() || r.transfers.Want(n, waiter{result: &awaited{then: func() { ready <- struct{}{} }, waits: 1}}) == 0 {
				ready <- struct{}{}
			}
		})
		select {
		case <-ready:
		case <-ctx.Done():
			err = ctx.Err()
		case <-r.ctx.Done():
			err = r.ctx.Err()
		}
		if err != nil {
			letGo()
			return nil, 0, 0, nil, err
		}
	}
	var place yr.Place
	r.turn(func() {
		if n.State != store.Ready || n.Value.Kind != store.Shared {
			err = yr.E(op, yr.ObjectNotFound, "its bytes are not on node %s (any more)", r.opt.Node)
			return
		}
		r.spill.Used(n)
		place = n.Value.Place
	})
	if err == nil {
		f, offset, err = r.opt.Store.Section(place)
	}
	if err != nil {
		letGo()
		return nil, 0, 0, nil, err
	}
	return f, offset, int64(place.Length), letGo, nil //nolint:gosec // below 2^46
}

// awaited counts values that are being brought in for one purpose.
type awaited struct {
	waits int
	err   error // why one of them stays where it is
	then  func()
}

func (a *awaited) arrived() {
	if a.waits--; a.waits == 0 {
		a.then()
	}
}
