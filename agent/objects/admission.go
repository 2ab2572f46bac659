package objects

// Waiting for shared memory. Package admission decides; this file takes the memory for sessions and for the daemon.

import (
	"context"
	"fmt"
	"time"

	"yr/agent/admission"
	"yr/pkg/share"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
)

// maxReserveWait bounds how long the daemon waits for memory while other objects are spilled.
const maxReserveWait = time.Minute

type admissionHost struct{ t *Table }

func (h admissionHost) Now() time.Time { return h.t.loop.Now() }

// LastSpill counts a recovery as spilling, so no request is refused before the tenants' use of the disk is known.
func (h admissionHost) LastSpill() time.Time {
	if h.t.recovered != nil {
		return h.t.loop.Now()
	}
	if last := h.t.spill.LastWrite(); last.After(h.t.recoveredAt) {
		return last
	}
	return h.t.recoveredAt
}

func (h admissionHost) Limits(tenant yr.Tenant) (capacity, most uint64) {
	return h.t.Capacity(), uint64(h.t.opt.Store.Meter().Most(tenant)) //nolint:gosec // not negative
}

func (h admissionHost) Fixed(tenant yr.Tenant) (all, ofTenant uint64) {
	movable, movableOfTenant := h.t.spill.Movable(tenant)
	all, ofTenant = h.t.opt.Store.Occupied(), h.t.opt.Store.OccupiedBy(tenant)
	return all - min(all, movable), ofTenant - min(ofTenant, movableOfTenant)
}

// MemoryFreed has the waiting requests tried again.
func (t *Table) MemoryFreed() {
	if t.admission.Freed() {
		t.loop.Wake()
	}
}

func (t *Table) admit(r *admission.Request) {
	if t.admission.Add(r) {
		t.loop.Wake()
	}
}

// takeFile makes a file in the background, and passes it to use under the lock.
func (t *Table) takeFile(r *admission.Request, use func(*store.File) error, done func(error)) {
	t.loop.Go(func(context.Context) {
		file, err := t.opt.Store.NewFile(r.Tenant, r.Size)
		t.loop.Do(func() {
			if err == nil {
				t.fileBytes += r.Size
				err = use(file)
			}
			done(err)
		})
	})
}

// explain adds to the error of a full store why spilling does not help.
func (t *Table) explain(r *admission.Request, err error) error {
	switch {
	case yr.CodeOf(err) != yr.StoreFull || r.Size > t.Capacity():
		return err
	case share.IsRefusal(err):
		if onDisk := t.names.Spilled.Admit(r.Tenant, int64(r.Size)); onDisk != nil { //nolint:gosec // below the capacity
			return fmt.Errorf("%w. Nothing can be moved to disk: %w", err, onDisk)
		}
		return err
	case t.opt.Disk == nil || t.opt.KeysInMemory:
		return fmt.Errorf("%w; with values.ds_worker.spill=true, values of keys that nobody reads go to disk, as well as objects",
			t.spill.Explain(err))
	}
	return t.spill.Explain(err)
}

// leaseRequest is a LEASE without a response.
type leaseRequest struct {
	admission.Request
	client *Client
	corr   uint64
	wish   uint64
	isPoll bool // the SDK is of version 0.5.0 or older, and repeats a refused request itself
}

// HandleLease leases a slab, or queues the request until there is room.
func (c *Client) HandleLease(corr uint64, m *wirepb.LeaseRequest) {
	c.repeatLease() // the SDK has stopped waiting for it
	l := &leaseRequest{client: c, corr: corr, wish: m.GetWish(), isPoll: m.GetWaitMs() == 0}
	l.Request = admission.Request{Requester: l, Payer: store.Payer{Tenant: c.Tenant}, Size: m.GetSize()}
	l.Deadline = c.table.loop.Now().Add(time.Duration(m.GetWaitMs()) * time.Millisecond)
	l.Since = c.table.loop.Now().Add(-time.Duration(m.GetWaitedMs()) * time.Millisecond)
	if m.GetForResult() {
		l.Need = store.ToFinish
	}
	c.lease = l
	c.table.admit(&l.Request)
	if c.freedSinceLease { // the SDK may not have seen that FREED when it asked
		c.repeatLease()
	}
}

// repeatLease ends the client's waiting request, so that the SDK looks for room in its own slabs and asks again.
func (c *Client) repeatLease() {
	if l := c.lease; l != nil && c.table.admission.Cancel(&l.Request) {
		c.QueueFreed()
		l.respond(&wirepb.Lease{Status: &wirepb.Status{Code: int32(yr.StoreFull)}, Again: true})
	}
}

func (l *leaseRequest) respond(m *wirepb.Lease) {
	if l.client.lease == l {
		l.client.lease, l.client.freedSinceLease = nil, false
	}
	l.client.Send(wire.Leased, l.corr, m)
}

func (l *leaseRequest) grant(lease store.Lease, err error) error {
	if err == nil {
		l.respond(&wirepb.Lease{Status: wire.StatusOf(nil), Segment: lease.Segment, Generation: lease.Generation, Size: lease.Size})
	}
	return err
}

func (l *leaseRequest) Take() error {
	if l.client.ended {
		return errClientClosed
	}
	return l.grant(l.client.table.opt.Store.Lease(l.Tenant, l.client.ID, l.Size, l.wish))
}

func (l *leaseRequest) TakeReserve() error      { return l.Take() }
func (l *leaseRequest) MakeRoom(shortage error) { l.client.table.FreeAfter(shortage, l.Payer, l.Size) }

func (l *leaseRequest) TakeFile(done func(error)) {
	t := l.client.table
	if l.client.Contained { // it could truncate the file, which would crash the programs that read it
		done(yr.E("lease", yr.Unauthorized, "containers get no files"))
		return
	}
	t.takeFile(&l.Request, func(file *store.File) error {
		if l.client.ended {
			file.Close()
			return errClientClosed
		}
		return l.grant(t.opt.Store.LeaseFile(file, l.client.ID))
	}, done)
}

func (l *leaseRequest) Refuse(err error) {
	t := l.client.table
	status := wire.StatusOf(t.explain(&l.Request, err))
	l.respond(&wirepb.Lease{Status: status, Size: t.Capacity(), Spilling: t.spill.Busy(), Final: !l.isPoll})
}

// spaceRequest is a request for a blob that the daemon writes itself.
type spaceRequest struct {
	admission.Request
	table     *Table
	isRestore bool // the blob comes from this node's disk
	hasTried  bool // MakeRoom has run
	done      func(*store.Reservation, error)
}

// requestSpace calls done under the lock, now or later.
func (t *Table) requestSpace(payer store.Payer, size uint64, isRestore bool, done func(*store.Reservation, error)) *spaceRequest {
	s := &spaceRequest{table: t, isRestore: isRestore, done: done}
	s.Request = admission.Request{Requester: s, Payer: payer, Size: size, Deadline: t.loop.Now().Add(maxReserveWait)}
	t.admit(&s.Request)
	return s
}

// Reserve waits for space in shared memory, without the lock.
func (t *Table) Reserve(ctx context.Context, payer store.Payer, size uint64) (space *store.Reservation, err error) {
	if space, err = t.opt.Store.Reserve(payer, size); yr.CodeOf(err) != yr.StoreFull {
		return space, err
	}
	var request *spaceRequest
	served, isAbandoned := make(chan struct{}), false
	t.loop.Do(func() {
		request = t.requestSpace(payer, size, false, func(r *store.Reservation, cause error) {
			switch {
			case !isAbandoned:
				space, err = r, cause
				close(served)
			case r != nil:
				r.Discard()
			}
		})
	})
	select {
	case <-served:
	case <-ctx.Done():
		t.loop.Do(func() {
			isAbandoned = true
			t.admission.Cancel(&request.Request)
		})
	}
	return space, err
}

func (s *spaceRequest) grant(space *store.Reservation, err error) error {
	if err == nil {
		s.done(space, nil)
	}
	return err
}

func (s *spaceRequest) Take() error { return s.grant(s.table.opt.Store.Reserve(s.Payer, s.Size)) }

func (s *spaceRequest) TakeReserve() error {
	return s.grant(s.table.opt.Store.ReserveForRead(s.Payer, s.Size))
}

func (s *spaceRequest) TakeFile(done func(error)) {
	s.table.takeFile(&s.Request, func(file *store.File) error { return s.grant(s.table.opt.Store.ReserveFile(file, s.Size)) }, done)
}

func (s *spaceRequest) MakeRoom(shortage error) {
	t, isFirst := s.table, !s.hasTried
	s.hasTried = true
	free := func() { t.FreeAfter(shortage, s.Payer, s.Size) }
	if isNodeFull := !share.IsRefusal(shortage); isNodeFull {
		if isFirst && s.isRestore && t.spill.Droppable() >= s.Size { // the writers keep their slabs
			t.spill.DropCopies(s.Size)
			return
		}
		t.shortAt = t.loop.Now()
	}
	if s.isRestore {
		t.spill.Swap(free)
	} else {
		free()
	}
}

func (s *spaceRequest) Refuse(err error) { s.done(nil, s.table.explain(&s.Request, err)) }

// ShortOfMemory reports whether the daemon has had to wait for memory within the last second.
func (t *Table) ShortOfMemory() bool { return t.loop.Since(t.shortAt) < time.Second }
