package spill

import (
	"cmp"
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/store"
)

// The disk's side: objects written, and read back.

const (
	// threads is how many objects are written at a time, and how many of each tenant are read.
	threads = 4
	// pause is how long nothing is written after the disk was full or failed.
	pause = time.Second
	// shedBytes is how much room on a full disk is made at a time.
	shedBytes = 64 << 20
)

type writes[W any] struct {
	queue   []*move[W]
	running int
	failed  []*move[W] // since the queue was last empty
	paused  time.Time  // nothing is written before, but swaps if the disk is only full
	full    bool       // that is the trouble
	trouble string     // why not
	lastAt  time.Time  // of the last successful write

	bytes        uint64 // of the queued and the running writes
	runningBytes uint64
}

type restores[W any] struct {
	wanted   []*restore[W] // not admitted yet; the admitted ones are in their tenants' accounts
	rested   time.Time     // nor before this
	swapping bool          // see Swap
}

// restore is an object that is wanted in memory again.
type restore[W any] struct {
	n    *store.Name[W] // held
	id   yr.ID
	spot store.Spot
	done func(place yr.Place, err error)
}

// MayWrite reports whether objects can leave memory for the disk now.
func (m *Memory[W]) MayWrite() bool {
	w := &m.writes
	return m.disk != nil && (!m.writesPaused() || w.full && m.restores.swapping)
}

func (m *Memory[W]) writesPaused() bool { return m.host.Now().Before(m.writes.paused) }

// Busy reports whether objects are being written to a disk that takes them.
func (m *Memory[W]) Busy() bool {
	w := &m.writes
	return w.trouble == "" && (w.running > 0 || m.host.Now().Sub(w.lastAt) < pause)
}

// LastWrite returns when an object was last being written to a disk that takes it.
func (m *Memory[W]) LastWrite() time.Time {
	if w := &m.writes; w.running == 0 || w.trouble != "" {
		return w.lastAt
	}
	return m.host.Now()
}

// toDisk has the bytes of an object written.
func (m *Memory[W]) toDisk(v *move[W]) {
	v.writing = true
	m.names.Hold(v.e.n)
	m.writes.queue = append(m.writes.queue, v)
	m.writes.bytes += v.place.Length
	v.e.account.writing += v.place.Length
	m.write()
}

func (m *Memory[W]) write() {
	w := &m.writes
	for w.running < threads && len(w.queue) > 0 {
		v := w.queue[0]
		if !v.over && !v.e.traits.DiskOnly && m.offloads(0) {
			m.stay(v)
			w.failed = append(w.failed, v)
		}
		if !v.over && m.awaitsDisk(v) {
			return
		}
		w.queue = w.queue[1:]
		n := v.e.n
		if v.over { // wanted again before it was begun
			v.e.move, w.bytes = nil, w.bytes-v.place.Length
			v.e.account.writing -= v.place.Length
			m.names.Unhold(n)
			continue
		}
		w.running++
		w.runningBytes += v.place.Length
		m.disk.Write(v.id, v.place, slices.Clone(n.Contains), v.usesSpare(), func(spot store.Spot, err error) {
			w.running--
			w.bytes, w.runningBytes = w.bytes-v.place.Length, w.runningBytes-v.place.Length
			v.e.account.writing -= v.place.Length
			m.written(v, spot, err)
			m.keepDiskShare(v.e.account)
			m.write()
		})
	}
	if w.running == 0 {
		m.restoreOrder()
	}
}

// restoreOrder makes the objects that could not be written the oldest again, unless they were used meanwhile.
// choose has moved them to the front of their list, and keys are evicted from its back.
func (m *Memory[W]) restoreOrder() {
	w := &m.writes
	slices.SortFunc(w.failed, func(a, b *move[W]) int { return cmp.Compare(b.used, a.used) })
	for _, v := range w.failed {
		if v.e.used == v.used {
			v.e.list.MoveToBack(v.e.at) // does nothing if the object is gone
		}
	}
	w.failed = nil
}

// written takes the outcome of a write.
func (m *Memory[W]) written(v *move[W], spot store.Spot, err error) {
	w, e := &m.writes, v.e
	m.names.Unhold(e.n) // it may be gone now
	e.move = nil
	if err != nil {
		m.failed(v, err)
		return
	}
	if !m.host.Now().Before(w.paused) {
		w.trouble = ""
	}
	w.lastAt = m.host.Now()
	m.stats.Spilled += spot.Length
	if e.gone || e.n.Value.Kind != store.Shared || e.n.Value.Place != v.place || e.n.Value.Source != nil {
		m.stay(v)
		m.disk.Delete(spot)
		return
	}
	source := &store.Source{Spot: spot, Size: spot.Length}
	if e.isValue {
		m.addStored(e.n, e.traits, e.used)
		if m.host.IndexFull() {
			m.evictFromDisk(spot.Length + 1)
		}
	}
	if !v.over {
		m.depart(v, source)
		return
	}
	// Somebody wanted it meanwhile. It stays, and next time leaves for nothing.
	if m.names.Move(e.n, store.Value{Kind: store.Shared, Place: v.place, Source: source}) != nil {
		m.disk.Delete(spot)
		return
	}
	m.Placed(e.n)
}

// failed is told that an object could not be written: it stays, and nothing is written
// for a while.
func (m *Memory[W]) failed(v *move[W], err error) {
	w := &m.writes
	m.stay(v)
	w.failed = append(w.failed, v)
	if yr.CodeOf(err) == yr.DiskFull && m.onDisk.evictable >= max(v.place.Length, m.disk.Shortfall(v.place.Length, v.usesSpare())) {
		m.evictFromDisk(v.place.Length) // the disk had less room than it had estimated
		return
	}
	if !v.e.gone && v.e.list == &m.forDisk { // from now on it is evicted or spilled like other values
		traits := v.e.traits
		traits.DiskOnly = false
		m.PlacedValue(v.e.n, traits)
	}
	m.stats.WriteErrors++
	w.paused = m.host.Now().Add(pause)
	w.trouble, w.full = err.Error(), yr.CodeOf(err) == yr.DiskFull
	if w.full && m.shed() {
		w.paused = m.host.Now()
	}
}

// shed makes room on disk at the cost of what is in memory as well.
func (m *Memory[W]) shed() bool {
	var shed uint64
	l := &m.elsewhere
	for range min(l.Len(), lookAt) {
		if shed >= shedBytes {
			break
		}
		e := residentAt[W](l.Back())
		l.MoveToFront(e.at)
		source := e.n.Value.Source
		if e.move != nil || e.n.Value.Kind != store.Shared || source.Node != "" || e.traits.DiskOnly {
			continue
		}
		if m.leaveDisk(e.n) {
			shed += source.Size
		}
	}
	return shed > 0
}

// Trouble is why nothing can be written to disk; "" if it can, or there is none.
func (m *Memory[W]) Trouble() string { return m.writes.trouble }

// Explain adds to the error of a full memory why nothing leaves it.
func (m *Memory[W]) Explain(err error) error {
	if why := m.writes.trouble; why != "" && yr.CodeOf(err) == yr.StoreFull {
		return &yr.Error{Op: err.Error() + "; nothing can be moved to disk", Code: yr.StoreFull, Msg: why}
	}
	return err
}

// Restore reads an object back that is on disk. done is called in a later turn, with a
// live place or with an error: StoreFull if there was no room for long, DiskFailed if the
// bytes are lost. The caller holds n.
func (m *Memory[W]) Restore(n *store.Name[W], done func(place yr.Place, err error)) {
	t := &restore[W]{n: n, id: n.ID, spot: n.Value.Source.Spot, done: done}
	if isValue := m.onDisk.values[n] != nil; isValue { // it is not queued, so one without room delays no other
		m.Swap(func() { m.Balance(t.spot.Length) })
		m.disk.Read(t.id, t.spot, func(place yr.Place, err error) { m.restored(t, place, err) })
		return
	}
	m.restores.wanted = append(m.restores.wanted, t)
	m.host.Wake() // not now: who waits for it is known when the caller is done
}

// Swap runs makeRoom for an object that comes back from disk. The objects that leave for it may use the last room there.
func (m *Memory[W]) Swap(makeRoom func()) {
	was := m.restores.swapping
	m.restores.swapping = true
	makeRoom()
	m.restores.swapping = was
}

// pump starts the reads whose turn has come.
func (m *Memory[W]) pump() {
	m.admit()
	for _, a := range m.accounts {
		for a.reading < threads && len(a.restores) > 0 {
			t := a.restores[0]
			a.restores[0], a.restores = nil, a.restores[1:]
			a.reading++
			m.disk.Read(t.id, t.spot, func(place yr.Place, err error) {
				a.reading--
				m.restored(t, place, err)
			})
			m.Swap(func() { m.MakeRoom(0) }) // for the next one, while this one is read
		}
	}
}

// restored takes the outcome of a read.
func (m *Memory[W]) restored(t *restore[W], place yr.Place, err error) {
	if err == nil {
		m.stats.Restored += place.Length
	} else {
		m.stats.ReadErrors++
		if yr.CodeOf(err) == yr.DiskFailed {
			m.disk.Delete(t.spot) // what cannot be read is no use
			m.giveUpValue(t.n, err)
		}
		err = yr.Wrap("restore object "+t.id.String(), yr.Internal, err)
	}
	t.done(place, err)
	if m.onDisk.evictable == 0 && m.disk.Tight() { // the room of what was swapped in is for the next one
		m.shed()
	}
	m.pump()
}

// giveUpValue is told that an object on disk is damaged. If it is the value of a key, that becomes a miss.
func (m *Memory[W]) giveUpValue(n *store.Name[W], cause error) {
	if m.onDisk.values[n] != nil && n.Value.Kind == store.Away {
		m.onDisk.remove(n)
		m.stats.Damaged++
		m.host.Damaged(n, cause)
	}
}
