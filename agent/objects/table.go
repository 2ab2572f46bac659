// Package objects owns a node's objects: where each value is, who refers to it, and when it is freed.
//
// It connects the object table of package store with references between nodes, transfers and spilling, and it
// exchanges the frames about objects with processes and peers. Methods need the loop's lock unless they say otherwise.
package objects

import (
	"bytes"
	"context"
	"time"

	"yr/agent/admission"
	"yr/agent/fetch"
	"yr/agent/loop"
	"yr/agent/peers"
	"yr/agent/references"
	"yr/agent/spill"
	"yr/agent/values"
	"yr/pkg/quota"
	"yr/pkg/share"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Object is an entry of the table.
type Object = store.Name[Waiter]

// Waiter waits for the value of an object, or for its bytes to be in this node's memory.
type Waiter interface {
	// ObjectReady is called when the object has a value or an error.
	ObjectReady(o *store.Name[Waiter])
	// FetchFailed is called when the object still exists but could not be brought into memory.
	FetchFailed(o *store.Name[Waiter], cause error)
}

// Callback is a Waiter that is called with the cause of FetchFailed, or with nil.
type Callback func(error)

// ObjectReady implements Waiter.
func (f Callback) ObjectReady(*Object) { f(nil) }

// FetchFailed implements Waiter.
func (f Callback) FetchFailed(_ *Object, cause error) { f(cause) }

// Calls is what objects need to know of the calls that make and read them.
type Calls interface {
	ObjectFreed(id yr.ID)
	// Reconstruct runs the call of a lost object again, and reports whether it can.
	Reconstruct(o *Object, cause error) bool
	// CanReconstruct reports whether that call would find all its arguments.
	CanReconstruct(id yr.ID) bool
	// Undelivered counts, for each object, the calls that hold it and are not at a worker of this node.
	Undelivered() map[yr.ID]int
}

// Keys is the data system, which keeps its large values in objects and has a lock of its own.
type Keys interface {
	Evict(bytes uint64)
	EvictOf(tenant yr.Tenant, bytes uint64)
	EvictFromDisk(keys [][]byte, done func())
	Trim()
	ReportUsers(objects map[string]uint64)
	Post(f func())
	PostWhole(f func())
	Whole(f func())
}

// Cluster copies objects from other nodes.
type Cluster interface {
	// Fetch reads an object into the buffer that allocate returns. It blocks.
	Fetch(ctx context.Context, node yr.Node, id yr.ID, allocate func(size int64) ([]byte, error)) error
}

// Options configure a Table.
type Options struct {
	Store        *store.Store
	Disk         *store.Disk // nil: objects are not spilled
	KeysInMemory bool        // the values of keys are not spilled
	Cluster      Cluster     // nil on a standalone node
	Places       []byte      // PlacesSize bytes that survive a crash of the daemon; it may be nil
	// TenantOf returns the tenant of the session that has made an ID, also before a crash, or "". It may be nil.
	TenantOf func(yr.ID) yr.Tenant
}

// Table is the objects of a node.
type Table struct {
	loop  *loop.Loop
	peers *peers.Table
	opt   Options
	calls Calls
	keys  Keys

	names      *store.Names[Waiter]
	references *references.Table[*peers.Peer]
	transfers  *fetch.Transfers[Waiter]
	spill      *spill.Memory[Waiter]
	admission  *admission.Queue
	inheriting map[yr.ID]bool              // objects that are being fetched only because their node leaves
	overflows  map[yr.Tenant]*heapOverflow // see heap.go
	values     *values.Objects[Waiter]
	cache      *store.Holder[Waiter] // holds the copies of other nodes' objects
	cachedFor  map[yr.ID]*peers.Peer // the peer that has sent each cached argument
	kept       *store.Holder[Waiter] // see Keep
	watched    map[*Object]func()    // see HoldAndWatch
	recovered  *store.Holder[Waiter] // holds saved and reported objects until their users are back; nil outside recovery

	recoveredAt time.Time // the end of the recovery, or zero

	freeRequests map[yr.ID][]freeRequest
	unanswered   unanswered

	places *placeTable
	// inherited has the places that the previous daemon had handed out, by object. Recovery holds these objects.
	// Afterwards only the places remain that did not become their object's value, and they are freed with the object.
	inherited map[yr.ID][]yr.Place

	records         *recordTable // see saved.go
	recordsWereFull bool

	clients     map[yr.Prefix]*Client
	peerClients peers.State[Client]
	successors  []string                // as in wirepb.Heirs: the successors that this node is, or has borrowed from
	refused     chan uint64             // see Refused
	offload     func(bytes uint64) bool // see SetOffload
	admitting   int                     // calls of Admit that wait
	reclaimedAt time.Time
	shortAt     time.Time // see ShortOfMemory
	reportedAt  time.Time
	withheld    withheld
	triedAt     time.Time // the critical section that triedBytes belongs to
	triedBytes  uint64    // see spillDisk.tryRead

	crowdedAt time.Time               // when larger tenants were last spilled for a smaller one
	freedAt   map[yr.Tenant]time.Time // see freeOf
	excess    excess

	puts, fetchedBytes uint64
	fileBytes          uint64 // of the requests that have got a file instead of memory
}

// New returns an empty table. KeyValues and Attach complete it.
func New(l *loop.Loop, p *peers.Table, opt Options) *Table {
	t := &Table{loop: l, peers: p, opt: opt, clients: make(map[yr.Prefix]*Client)}
	t.freeRequests = make(map[yr.ID][]freeRequest)
	half := len(opt.Places) / 2
	t.places, t.records = openPlaces(opt.Places[:half]), openRecords(opt.Places[half:])
	t.refused, t.offload = make(chan uint64, 1), func(uint64) bool { return false }
	t.peerClients = peers.NewState(p, t.newPeerClient)
	t.references = references.New(referencesHost{t})
	t.references.OnHeir, t.references.OnLender = t.announceSuccessor, t.saveLender
	t.names = store.NewNames(t.freed)
	t.names.OnLast, t.watched = t.oneReferenceLeft, make(map[*Object]func())
	t.kept = t.names.Join(yr.NewID(), "")
	t.cache, t.cachedFor = t.names.Join(yr.NewID(), ""), make(map[yr.ID]*peers.Peer)
	var disk spill.Disk
	if opt.Disk != nil {
		disk = spillDisk{opt.Disk, t, make(chan struct{}, maxDiskReads)}
		t.names.Spilled = opt.Store.Shares().Meter(quota.Spilled, func() int64 { return int64(min(opt.Disk.Limit(), share.Unlimited)) })
		opt.Store.UseDisk(opt.Disk, t.names.Spilled)
	}
	t.admission, t.overflows = admission.New(admissionHost{t}), map[yr.Tenant]*heapOverflow{}
	t.spill = spill.New(t.names, spillHost{t}, disk)
	t.inheriting = map[yr.ID]bool{}
	t.unanswered = unanswered{}
	t.spill.Shares, t.freedAt = spillHost{t}, map[yr.Tenant]time.Time{}
	t.transfers = fetch.New(t.names, fetchHost{t})
	return t
}

// Attach connects the two users that are built on top of the table.
func (t *Table) Attach(calls Calls, keys Keys) { t.calls, t.keys = calls, keys }

// Get returns an object, or nil.
func (t *Table) Get(id yr.ID) *Object { return t.names.Get(id) }

// Expect returns an object, which it creates without a value if necessary.
func (t *Table) Expect(id yr.ID) *Object { return t.names.Expect(id) }

// Hold keeps an object alive until Unhold.
func (t *Table) Hold(o *Object) { t.names.Hold(o) }

// Unhold undoes one Hold.
func (t *Table) Unhold(o *Object) {
	if o.Value.Kind == store.Shared && o.Holds() == 1 {
		t.places.clearReaders(o.Value.Place)
	}
	t.names.Unhold(o)
}

// HoldAndWatch holds an object, and calls onlyHolder whenever no other reference is left. onlyHolder must not change
// the table.
func (t *Table) HoldAndWatch(o *Object, onlyHolder func()) {
	t.Hold(o)
	t.watched[o] = onlyHolder
}

// Watched reports whether HoldAndWatch holds an object.
func (t *Table) Watched(id yr.ID) bool { return t.watched[t.Get(id)] != nil }

// UnholdWatched undoes HoldAndWatch.
func (t *Table) UnholdWatched(o *Object) {
	delete(t.watched, o)
	t.Unhold(o)
}

// hot: about once per object.
func (t *Table) oneReferenceLeft(o *Object) {
	t.breakCycle(o)
	if o.Holds() == 1 && t.watched[o] != nil {
		t.watched[o]()
	}
}

// Keep keeps an object alive until Drop. Unlike a held object, it may be spilled or evicted meanwhile.
func (t *Table) Keep(o *Object) {
	t.logError(t.kept.Retain(o.ID, 1), o.ID, "an object could not be kept")
}

// Drop undoes one Keep.
func (t *Table) Drop(id yr.ID) { t.logError(t.kept.Release(id, 1), id, "an object was not kept") }

// HoldAll holds those of the objects that exist, and returns them.
func (t *Table) HoldAll(ids wire.IDs) (held wire.IDs) {
	for i := range ids.Len() {
		if o := t.Get(ids.At(i)); o != nil {
			t.Hold(o)
			held = append(held, o.ID[:]...)
		}
	}
	return held
}

// UnholdAll undoes HoldAll.
func (t *Table) UnholdAll(ids wire.IDs) {
	for i := range ids.Len() {
		if o := t.Get(ids.At(i)); o != nil {
			t.Unhold(o)
		}
	}
}

// CollectCycles frees objects that only refer to each other.
func (t *Table) CollectCycles() { t.names.Collect() }

// Set gives an object the value that a client has made, and notifies the waiters. maker is nil for an error of the node.
//
// hot: once per object.
func (t *Table) Set(maker *Client, o *Object, v *wire.Value) error {
	if maker != nil && maker.Peer != nil {
		return t.setFromPeer(maker.Peer, o, v)
	}
	if v.Kind == wire.Placed {
		if err := t.opt.Store.Publish(maker.ID, v.Place); err != nil {
			return err
		}
		t.Assign(o, maker.Tenant)
	}
	return t.set(o, v)
}

// SetResult is like Set, but replaces a value that is refused by the error.
func (t *Table) SetResult(maker *Client, o *Object, v *wire.Value) {
	if err := t.Set(maker, o, v); err != nil {
		*v = ErrorValue(err)
		_ = t.set(o, v) // an error has no place that could be refused
	}
}

func (t *Table) set(o *Object, v *wire.Value) error {
	if err := t.setValue(o, storedValue(v), v.Contains.List()); err != nil {
		return err
	}
	t.spill.Placed(o)
	t.notify(o)
	return nil
}

func (t *Table) notify(o *Object) {
	if len(o.Waiters) == 0 {
		return
	}
	t.Hold(o) // a waiter may drop the last reference
	waiters := o.Waiters
	o.Waiters = nil
	for _, w := range waiters {
		w.ObjectReady(o)
	}
	t.Unhold(o)
}

// Value returns an object's value in the form for a peer, or for a process of this node if to is nil. It shares the
// object's bytes.
func (t *Table) Value(o *Object, to *peers.Peer) wire.Value {
	v := &o.Value
	if v.Kind == store.Shared {
		t.places.add(o.ID, v.Place)
	}
	if to != nil && (v.Kind == store.Shared || v.Kind == store.Away) {
		t.saveValue(o)
		t.references.Copied(to, o.ID)
		return wire.AwayValue(t.sourceOf(o))
	}
	t.spill.Used(o)
	switch v.Kind {
	case store.Shared:
		return wire.Value{Kind: wire.Placed, Place: v.Place}
	case store.Away:
		return wire.AwayValue(wire.Source{ID: o.ID, Size: v.Source.Size})
	case store.Error:
		return wire.Value{Kind: wire.Failed, Code: v.Code, Detail: v.Detail, Serialized: v.Serialized, Data: v.Bytes}
	}
	return wire.Value{Kind: wire.Inline, Data: v.Bytes}
}

// Argument is Value for a held object that a call takes by value. Its bytes stay in place while the call runs, even if
// the daemon crashes.
func (t *Table) Argument(o *Object, call yr.ID, to *peers.Peer) wire.Value {
	v := t.Value(o, to)
	if v.Kind == wire.Placed {
		t.places.addReader(v.Place, call)
	}
	return v
}

// FullValue is Value with the list of nested references.
func (t *Table) FullValue(o *Object, to *peers.Peer) wire.Value {
	v := t.Value(o, to)
	v.Contains = pack(o.Contains)
	return v
}

// Discard frees results that were not published. id names the first of them.
func (t *Table) Discard(maker *Client, id yr.ID, values ...wire.Value) {
	if maker == nil {
		return
	}
	for k := range values {
		switch v := &values[k]; {
		case maker.Peer == nil && v.Kind == wire.Placed:
			if !t.places.has(id.Return(k), v.Place) { // otherwise it is repeated after a restart, and may have readers
				maker.SendFreed(v.Place)
			}
		case maker.Peer != nil && StaysAtSender(v):
			// A result that is repeated after a restart is held there only once, and is in use.
			if from, _ := t.references.From(id.Return(k)); from != maker.Peer {
				maker.Peer.Release(id.Return(k))
			}
		}
	}
}

func (t *Table) freed(o *Object) {
	t.records.remove(recordKey{valueRecord, o.ID})
	t.records.remove(recordKey{rerunRecord, o.ID})
	t.spill.Freed(o)
	t.calls.ObjectFreed(o.ID)
	t.references.Freed(o.ID)
	if o.Value.Kind == store.Shared && o.State == store.Ready {
		t.freePlace(o.Value.Place)
	}
	if len(t.freeRequests) > 0 {
		t.announceFreed(o.ID)
	}
	if len(t.inherited) > 0 {
		t.freeInherited(o.ID)
	}
}

func (t *Table) freePlace(p yr.Place) {
	t.places.remove(p)
	if t.postponeFree(p) {
		return
	}
	if lessee, ok := t.opt.Store.Free(p); ok {
		t.SendFreed(lessee, p)
	} else {
		t.MemoryFreed()
	}
}

// SendFreed lets the lessee of a slab reuse a place in it.
func (t *Table) SendFreed(lessee yr.ID, p yr.Place) {
	if c := t.queueFreed(lessee, p); c != nil {
		c.repeatLease()
	}
}

// queueFreed leaves a waiting LEASE unanswered. It returns the lessee, unless that is gone or resuming.
func (t *Table) queueFreed(lessee yr.ID, places ...yr.Place) *Client {
	switch c := t.clients[lessee.Prefix()]; {
	case c == nil:
	case c.Resuming:
		c.freedWhileResuming = append(c.freedWhileResuming, places...)
	default:
		for _, p := range places {
			c.SendFreed(p)
		}
		c.freedSinceLease = true
		return c
	}
	return nil
}

// logError reports a violated invariant of the table.
func (t *Table) logError(err error, id yr.ID, message string) {
	if err != nil {
		t.loop.Log.Error().Err(err).Stringer("object", id).Msg(message)
	}
}

// ErrorValue returns an error of the node as a value.
func ErrorValue(err error) wire.Value {
	return wire.Value{Kind: wire.Failed, Code: yr.CodeOf(err), Detail: yr.DetailOf(err), Data: []byte(err.Error())}
}

// StaysAtSender reports whether the node that sends a value holds it for the receiver, until the receiver releases it.
func StaysAtSender(v *wire.Value) bool { return v.Kind == wire.Away || v.Contains.Len() > 0 }

// Clone copies values out of a read buffer.
func Clone(values ...wire.Value) []wire.Value {
	cloned := make([]wire.Value, len(values))
	for i, v := range values {
		v.Data, v.Contains = bytes.Clone(v.Data), bytes.Clone(v.Contains)
		cloned[i] = v
	}
	return cloned
}

// storedValue copies a value out of a read buffer, for the table.
func storedValue(v *wire.Value) store.Value {
	switch v.Kind {
	case wire.Placed:
		return store.Value{Kind: store.Shared, Place: v.Place}
	case wire.Failed:
		return store.Value{Kind: store.Error, Code: v.Code, Detail: v.Detail, Serialized: v.Serialized, Bytes: bytes.Clone(v.Data)}
	}
	return store.Value{Kind: store.Inline, Bytes: bytes.Clone(v.Data)}
}

func storedError(err error) store.Value {
	v := ErrorValue(err)
	return storedValue(&v)
}

func pack(ids []yr.ID) (packed wire.IDs) {
	for i := range ids {
		packed = append(packed, ids[i][:]...)
	}
	return packed
}
