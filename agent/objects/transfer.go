package objects

import (
	"context"
	"os"

	"yr/agent/peers"
	"yr/agent/spill"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Transfers of bytes between nodes, and the cache of copies. Package fetch decides; this file does the copying.

// Fetch brings an object into this node's memory. It returns 1 if w will be notified, and 0 if there is nothing to wait for.
func (t *Table) Fetch(o *Object, w Waiter) int {
	t.Use(o)
	return t.transfers.Want(o, w)
}

// Use keeps a held object in memory, and reports whether it can be read without Fetch.
func (t *Table) Use(o *Object) (present bool) {
	if t.loop.Recovering() {
		t.recoverCopy(o, t.inheritedPlace(o.ID))
	}
	t.spill.Used(o) // cancels an eviction that began before the caller held the object
	return o.State != store.Pending && o.Value.Kind != store.Away
}

type fetchHost struct{ t *Table }

func (h fetchHost) Restore(o *Object, done func(yr.Place, error)) { h.t.spill.Restore(o, done) }
func (h fetchHost) Free(p yr.Place)                               { h.t.freePlace(p) }
func (h fetchHost) Serve(o *Object)                               { h.t.notify(o) }
func (h fetchHost) Fail(w Waiter, o *Object, cause error)         { w.FetchFailed(o, cause) }

func (h fetchHost) Home(id yr.ID) yr.Node {
	if home, granted := h.t.references.From(id); granted && h.t.peers.IsRemote(id) {
		return home.Node
	}
	return ""
}

func (h fetchHost) Lost(id yr.ID, node yr.Node, cause error) {
	h.t.lose(id, yr.E("get "+id.String(), yr.CodeOf(cause), "its bytes could not be read from node %s: %s", node, yr.Reason(cause)))
}

func (h fetchHost) Arrived(o *Object) {
	if sourceNode(o) != "" {
		h.t.fetchedBytes += o.Value.Place.Length
	}
	h.t.savePlace(o) // a disk that is nearly full deletes its copy before any process has learned the place
	h.t.values.Moved(o)
	if sourceNode(o) != "" && hasKeyReader(o) {
		h.t.spill.PlacedValue(o, spill.Traits{})
	} else {
		h.t.spill.Placed(o)
	}
}

func (t *Table) download(ctx context.Context, id yr.ID, source store.Source) (yr.Place, error) {
	op := "fetch " + id.String()
	var space *store.Reservation
	err := t.opt.Cluster.Fetch(ctx, source.Node, id, func(size int64) (_ []byte, err error) {
		if uint64(size) != source.Size { //nolint:gosec // not negative
			return nil, yr.E(op, yr.FrameMalformed, "node %s has %d bytes of it, %d were announced", source.Node, size, source.Size)
		}
		if space == nil { // a second attempt uses the same space
			var payer store.Payer
			t.loop.Do(func() { payer = t.readerOf(id) })
			space, err = t.Reserve(ctx, payer, source.Size)
			if err != nil {
				return nil, err
			}
		}
		return space.Bytes(), nil
	})
	if err == nil && space == nil {
		err = yr.E(op, yr.Internal, "node %s sent nothing", source.Node)
	}
	return publish(space, err)
}

// publish makes a reservation live, or discards it if filling it has failed with err.
func publish(space *store.Reservation, err error) (yr.Place, error) {
	if err == nil {
		err = space.Publish()
	}
	if err == nil {
		return space.Place, nil
	}
	if space != nil {
		space.Discard()
	}
	return yr.Place{}, err
}

// Cached returns the local entry for an argument of a peer's call. A new entry stays in the cache until that peer
// frees the object, is restarted or is lost.
func (t *Table) Cached(sender *peers.Peer, source wire.Source) *Object {
	o := t.Get(source.ID)
	switch {
	case o == nil:
		o = t.Expect(source.ID)
		t.logError(t.cache.Retain(source.ID, 1), source.ID, "a copy could not be kept")
		t.cachedFor[source.ID] = sender
	case o.State == store.Failed && t.peers.IsRemote(o.ID): // It was lost, and its home has reconstructed it.
		t.logError(t.unsetValue(o), source.ID, "a lost copy could not be replaced")
	default:
		return o
	}
	t.Hold(o)
	t.peers.Resolve(source.Tag, func(p *peers.Peer, err error) {
		var v store.Value
		if err == nil {
			v = store.Value{Kind: store.Away, Source: &store.Source{Node: p.Node, Size: source.Size}}
		} else {
			v = storedError(err)
		}
		t.logError(t.setValue(o, v, nil), source.ID, "a copy could not be named")
		t.notify(o)
		t.Unhold(o)
	})
	return o
}

// HandleForget drops the copies of objects that their home has freed.
func (t *Table) HandleForget(ids wire.IDs) {
	for _, id := range ids.List() {
		t.uncache(id)
	}
}

func (t *Table) uncache(id yr.ID) {
	delete(t.cachedFor, id)
	_ = t.cache.Release(id, 1) // it need not be cached
}

// uncacheIfFailed lets an error end with the object's references, so that the next reader asks for the value again.
func (t *Table) uncacheIfFailed(held *Object) {
	if held.State == store.Failed {
		t.uncache(held.ID)
	}
}

// uncacheArguments drops the entries for which a peer will no longer send FORGET, wherever their bytes came from.
func (t *Table) uncacheArguments(p *peers.Peer) {
	for id, sender := range t.cachedFor {
		if sender == p {
			t.uncache(id)
		}
	}
}

// Bytes opens an object for a transfer, without the lock. The caller calls release when the transfer is over.
func (t *Table) Bytes(ctx context.Context, id yr.ID) (f *os.File, offset, length int64, release func(), err error) {
	recovered := make(chan struct{}) // before that, the object's holder may not have announced it
	t.loop.Do(func() { t.loop.AfterRecovery(func() { close(recovered) }) })
	if err := t.loop.Wait(ctx, recovered); err != nil {
		return nil, 0, 0, nil, err
	}
	if f, spot, release := t.openSpilled(ctx, id); f != nil {
		return f, int64(spot.Offset), int64(spot.Length), release, nil //nolint:gosec // below 2^46
	}
	return t.open(ctx, id, t.Get)
}

// openSpilled opens an object that is only on this node's disk, so that sending it needs no shared memory. It returns
// no file for any other object, or if the bytes are damaged, which restoring them then reports.
func (t *Table) openSpilled(ctx context.Context, id yr.ID) (f *os.File, spot store.Spot, release func()) {
	t.loop.Do(func() {
		if o := t.Get(id); o != nil && o.Value.Kind == store.Away && o.Value.OnDisk() {
			spot = o.Value.Source.Spot
			release = t.opt.Disk.Pin(spot)
		}
	})
	if release == nil {
		return nil, spot, nil
	}
	f, err := t.opt.Disk.Section(ctx, spot)
	if err != nil {
		release()
	}
	return f, spot, release
}

// BytesOfCopy is Bytes for an object that is in memory or being fetched. It starts no transfer.
func (t *Table) BytesOfCopy(ctx context.Context, id yr.ID) (f *os.File, offset, length int64, release func(), err error) {
	return t.open(ctx, id, func(id yr.ID) *Object {
		if o := t.Get(id); o != nil && (o.Value.Kind == store.Shared || t.transfers.Has(id)) {
			return o
		}
		return nil
	})
}

func (t *Table) open(ctx context.Context, id yr.ID, find func(yr.ID) *Object) (f *os.File, offset, length int64, release func(), err error) {
	var o *Object
	t.loop.Do(func() {
		o = find(id)
		if o != nil {
			t.Hold(o)
		}
	})
	if o == nil {
		return nil, 0, 0, nil, yr.E("read object "+id.String(), yr.ObjectNotFound, "node %s does not have it (any more)", t.loop.Node)
	}
	release = func() { t.loop.Do(func() { t.Unhold(o) }) }
	place, err := t.awaitPlace(ctx, o)
	if err == nil {
		f, offset, err = t.opt.Store.Section(place)
	}
	if err != nil {
		release()
		return nil, 0, 0, nil, err
	}
	return f, offset, int64(place.Length), release, nil //nolint:gosec // below 2^46
}

// awaitPlace waits until a held object is in shared memory.
func (t *Table) awaitPlace(ctx context.Context, o *Object) (place yr.Place, err error) {
	for range 3 { // the bytes may be reconstructed, and an object gets its value first, and then its bytes
		ready := make(chan struct{})
		t.loop.Do(func() {
			if t.Fetch(o, Callback(func(error) { close(ready) })) == 0 {
				close(ready)
			}
		})
		if err := t.loop.Wait(ctx, ready); err != nil {
			return place, err
		}
	}
	t.loop.Do(func() {
		if o.State != store.Ready || o.Value.Kind != store.Shared {
			err = yr.E("read object "+o.ID.String(), yr.ObjectNotFound, "its bytes are not on node %s (any more)", t.loop.Node)
			return
		}
		t.spill.Used(o)
		place = o.Value.Place
	})
	return place, err
}

// OnlyAtPeer reports whether a reader on this node needs a transfer from another node.
func OnlyAtPeer(o *Object) bool { return onlyAtPeer(o) }
