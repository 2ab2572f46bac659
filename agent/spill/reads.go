package spill

// Reading the values of keys from disk. Unlike the arguments of calls they are not queued behind each other, so a value
// for which memory has no room delays no other.

import (
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/store"
)

// ExceedAfter is how long the read of a value waits for memory before it may exceed the capacity.
const ExceedAfter = 100 * time.Millisecond

// valueReaders is how many values are read at a time. An SSD needs several requests to reach its throughput.
const valueReaders = 16

// Urgency says what a read from disk does if memory has no room.
type Urgency uint8

// The urgencies.
const (
	Wait   Urgency = iota // it does nothing
	Exceed                // it takes memory beyond the capacity, or else does nothing
	Fail                  // it ends with an error
)

// ValuesWait reports whether all reads of values from disk wait for memory.
func (m *Memory[W]) ValuesWait() bool {
	return m.restores.reading == 0 && slices.ContainsFunc(m.restores.values, func(t *restore[W]) bool { return !t.atShare })
}

// Leaving returns the bytes that are on their way out of memory.
func (m *Memory[W]) Leaving() uint64 { return m.evictions.bytes }

func (m *Memory[W]) readValues() {
	q := &m.restores
	q.values = slices.DeleteFunc(q.values, func(t *restore[W]) bool { return q.reading < valueReaders && m.readValue(t) })
}

// readValue starts a read if it can, with the cheapest way to find memory.
func (m *Memory[W]) readValue(t *restore[W]) (started bool) {
	now, size := m.host.Now(), t.spot.Length
	if t.until.IsZero() {
		t.until = now.Add(roomPatience)
		m.Balance(size)
	}
	read := func(urgency Urgency) bool {
		started = m.disk.Read(t.id, t.spot, urgency, func(place yr.Place, err error) {
			m.restores.reading--
			m.restored(t, place, err)
		})
		if started {
			m.restores.reading++
		}
		return started
	}
	if read(Wait) {
		return true
	}
	if m.awaitsShare(t) {
		return read(Wait) || !now.Before(t.until) && read(Fail)
	}
	m.moveAhead(&m.elsewhere, size)
	if read(Wait) {
		return true
	}
	nothingCanLeave := m.MakeRoom(size) > 0 && m.evictions.bytes == 0
	switch waited := roomPatience - t.until.Sub(now); {
	case waited >= roomPatience:
		return read(Fail)
	case waited >= ExceedAfter || nothingCanLeave:
		return read(Exceed)
	}
	return read(Wait)
}

// giveUpValue is told that an object on disk is damaged. If it is the value of a key, that becomes a miss.
func (m *Memory[W]) giveUpValue(n *store.Name[W], cause error) {
	if m.onDisk.values[n] != nil && n.Value.Kind == store.Away {
		m.onDisk.remove(n)
		m.stats.Damaged++
		m.host.Damaged(n, cause)
	}
}
