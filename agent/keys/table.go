package keys

import (
	"strings"

	"yr/pkg/yr"
	"yr/store/binding"
)

// Record is what the table keeps for a key: in Extra, the keys nested in it and a counter's receipts.
type Record = binding.Record

// bindingOf is what a record says that its key stands for.
func bindingOf(r *Record) Binding {
	b := Binding{Value: r.Value, Object: r.Object, Size: r.Size, Version: r.Version}
	switch r.Object {
	case yr.ID{}:
		b.Size = uint64(len(r.Value))
	case storedOnly:
		b.Object, b.Value, b.Stored = yr.ID{}, nil, true
	default:
		b.Value = nil // it may name a second copy
	}
	return b
}

// inMemory reports whether the object of a record has bytes on some node.
func inMemory(object yr.ID) bool {
	return !object.IsZero() && object != storedOnly && object != Withdrawn
}

// Flags of a Record.
const (
	sealed = 1 << 0
	onDisk = 1 << 1
)

// Table holds the records: a binding.Table, which outlives the daemon, or a Memory.
type Table interface {
	Get(slot yr.Slot, key []byte) (Record, bool)
	Load(slot yr.Slot, key []byte, r *Record) bool
	Put(slot yr.Slot, key []byte, r *Record) error
	Delete(slot yr.Slot, key []byte) bool
	Range(slot yr.Slot, cursor uint64, limit int, f func(key []byte, r Record)) (next uint64, more bool)
	Prefix(slot yr.Slot, prefix []byte, f func(key []byte, r Record)) (sorted int)
	Clear(slot yr.Slot)
	Step(budget int) (more bool)
}

// Memory is a Table that dies with the process.
type Memory struct{ slots [yr.Slots]memorySlot }

type memorySlot struct {
	at   map[string]int
	list []memoryRecord // holes have no key
	free []int
}

type memoryRecord struct {
	key string
	Record
}

// NewMemory returns an empty table.
func NewMemory() *Memory { return &Memory{} }

// Get finds a record.
func (t *Memory) Get(slot yr.Slot, key []byte) (Record, bool) {
	s := &t.slots[slot]
	i, ok := s.at[string(key)]
	if !ok {
		return Record{}, false
	}
	return s.list[i].Record, true
}

// Load is Get into r.
func (t *Memory) Load(slot yr.Slot, key []byte, r *Record) (ok bool) {
	*r, ok = t.Get(slot, key)
	return ok
}

// Put adds or replaces a record.
func (t *Memory) Put(slot yr.Slot, key []byte, r *Record) error {
	s := &t.slots[slot]
	i, ok := s.at[string(key)]
	if !ok {
		if s.at == nil {
			s.at = make(map[string]int)
		}
		if last := len(s.free) - 1; last >= 0 {
			i, s.free = s.free[last], s.free[:last]
		} else {
			i = len(s.list)
			s.list = append(s.list, memoryRecord{})
		}
		s.list[i].key = string(key)
		s.at[s.list[i].key] = i
	}
	m := &s.list[i]
	value, extra := m.Value, m.Extra
	m.Record = *r
	m.Value = append(value[:0], r.Value...)
	m.Extra = append(extra[:0], r.Extra...)
	return nil
}

// Delete removes a record.
func (t *Memory) Delete(slot yr.Slot, key []byte) bool {
	s := &t.slots[slot]
	i, ok := s.at[string(key)]
	if ok {
		delete(s.at, string(key))
		s.list[i] = memoryRecord{}
		s.free = append(s.free, i)
	}
	return ok
}

// Range visits the records of a slot.
func (t *Memory) Range(slot yr.Slot, cursor uint64, limit int, f func(key []byte, r Record)) (next uint64, more bool) {
	list := t.slots[slot].list
	i := cursor
	for ; i < uint64(len(list)) && limit > 0; i++ {
		if m := &list[i]; m.key != "" {
			f([]byte(m.key), m.Record)
			limit--
		}
	}
	return i, i < uint64(len(list))
}

// Prefix visits the records of a slot whose keys begin with prefix.
func (t *Memory) Prefix(slot yr.Slot, prefix []byte, f func(key []byte, r Record)) (sorted int) {
	for i := range t.slots[slot].list {
		if m := &t.slots[slot].list[i]; m.key != "" && strings.HasPrefix(m.key, string(prefix)) {
			f([]byte(m.key), m.Record)
		}
	}
	return 0
}

// Clear removes all records of a slot.
func (t *Memory) Clear(slot yr.Slot) { t.slots[slot] = memorySlot{} }

// Step has nothing to clean.
func (t *Memory) Step(int) bool { return false }
