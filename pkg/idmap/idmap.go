// Package idmap is a map by ID for tables that every call passes through.
//
// A session numbers its IDs, and uses them in about that order. Go's map scatters them, so
// with a hundred thousand calls under way each lookup misses the processor's cache. Here
// sixteen consecutive IDs share a page. An isolated entry costs a whole page, 144 bytes.
package idmap

import (
	"encoding/binary"
	"iter"

	"yr/pkg/yr"
)

const pageLen = 16

// Map is ready to use when zero. It is not safe for concurrent use, not even for reads.
type Map[V any] struct {
	pages   map[pageKey]*page[V]
	len     int
	emptied pageKey // the most recently emptied page, which is kept because the next ID probably needs it

	last    *page[V] // always pages[lastKey], even if that is nil. It saves most lookups the hash
	lastKey pageKey
}

type page[V any] struct {
	values [pageLen]*V
	len    int
}

// pageKey holds an ID as integers, which Go passes and compares in registers. An array would go through memory.
type pageKey struct {
	middle, end uint64
	start       uint32
}

// locate splits an ID, which need not be well-formed, into the key of its page and its index in the page.
func locate(id *yr.ID) (key pageKey, at byte) {
	const gap = 'a' - ('9' + 1)
	last := id[yr.IDLen-1]
	switch { // a to f change places with the six characters after 9
	case 'a' <= last && last <= 'f':
		last -= gap
	case 'a'-gap <= last && last <= 'f'-gap:
		last += gap
	}
	return pageKey{
		start: binary.BigEndian.Uint32(id[:4]), middle: binary.BigEndian.Uint64(id[4:12]),
		end: binary.BigEndian.Uint64(id[12:])&^0xff | uint64(last/pageLen),
	}, last % pageLen
}

func (m *Map[V]) find(key pageKey) *page[V] {
	if m.lastKey != key {
		m.last, m.lastKey = m.pages[key], key
	}
	return m.last
}

// Len is the number of entries.
func (m *Map[V]) Len() int { return m.len }

// Get returns nil if there is no such entry.
func (m *Map[V]) Get(id yr.ID) *V {
	key, at := locate(&id)
	if p := m.find(key); p != nil {
		return p.values[at]
	}
	return nil
}

// Set adds or replaces an entry; v is not nil.
func (m *Map[V]) Set(id yr.ID, v *V) {
	key, at := locate(&id)
	p := m.find(key)
	if p == nil {
		if m.pages == nil {
			m.pages = make(map[pageKey]*page[V])
		}
		p = new(page[V])
		m.pages[key], m.last = p, p
	}
	if p.values[at] == nil {
		p.len++
		m.len++
	}
	p.values[at] = v
}

// Delete removes an entry, if there is one.
func (m *Map[V]) Delete(id yr.ID) {
	key, at := locate(&id)
	p := m.find(key)
	if p == nil || p.values[at] == nil {
		return
	}
	p.values[at] = nil
	m.len--
	p.len--
	if p.len > 0 || key == m.emptied {
		return
	}
	if before := m.pages[m.emptied]; before != nil && before.len == 0 {
		delete(m.pages, m.emptied) // never the cached page, which is p
	}
	m.emptied = key
}

// Values yields all values in no particular order. As with Go's map, entries may be changed during the iteration.
func (m *Map[V]) Values() iter.Seq[*V] {
	return func(yield func(*V) bool) {
		for _, p := range m.pages {
			for at := range p.values {
				if v := p.values[at]; v != nil && !yield(v) {
					return
				}
			}
		}
	}
}
