// Package minheap is a priority queue whose values can be moved and removed.
//
// Unlike container/heap, it keeps the keys in one array and has four children for each entry, so that an operation on
// thousands of values touches few cache lines.
package minheap

const children = 4

// Key orders values by Major, and then by Minor.
type Key struct{ Major, Minor int64 }

// Less reports whether k comes before other.
func (k Key) Less(other Key) bool {
	return k.Major < other.Major || k.Major == other.Major && k.Minor < other.Minor
}

// Handle is a value's position in one heap. The zero value is in no heap.
type Handle struct{ position int } // the index plus one

type entry[T any] struct {
	key    Key
	handle *Handle
	value  T
}

// Heap is empty in its zero value.
type Heap[T any] struct{ entries []entry[T] }

// Len returns the number of values.
func (h *Heap[T]) Len() int { return len(h.entries) }

// First returns the value with the least key. The heap must not be empty.
func (h *Heap[T]) First() (T, Key) { return h.entries[0].value, h.entries[0].key }

// KeyOf returns the key of a value, if the heap has it.
func (h *Heap[T]) KeyOf(handle *Handle) (key Key, found bool) {
	if handle.position == 0 {
		return Key{}, false
	}
	return h.entries[handle.position-1].key, true
}

// All yields the values in no particular order. The heap must not change meanwhile.
func (h *Heap[T]) All(yield func(T) bool) {
	for i := range h.entries {
		if !yield(h.entries[i].value) {
			return
		}
	}
}

// Set adds a value, or changes its key.
func (h *Heap[T]) Set(handle *Handle, value T, key Key) {
	if handle.position == 0 {
		h.entries = append(h.entries, entry[T]{})
		handle.position = len(h.entries)
	}
	h.replace(handle.position-1, entry[T]{key, handle, value})
}

// Remove takes a value out, if the heap has it.
func (h *Heap[T]) Remove(handle *Handle) {
	if handle.position == 0 {
		return
	}
	index, end := handle.position-1, len(h.entries)-1
	last := h.entries[end]
	h.entries[end] = entry[T]{}
	h.entries, handle.position = h.entries[:end], 0
	if index < end {
		h.replace(index, last)
	}
}

// replace overwrites the entry at index i, and restores the order.
func (h *Heap[T]) replace(i int, e entry[T]) {
	for ; i > 0 && e.key.Less(h.entries[(i-1)/children].key); i = (i - 1) / children {
		h.put(i, h.entries[(i-1)/children])
	}
	for first := i*children + 1; first < len(h.entries); first = i*children + 1 {
		least := first
		for child := first + 1; child < min(first+children, len(h.entries)); child++ {
			if h.entries[child].key.Less(h.entries[least].key) {
				least = child
			}
		}
		if !h.entries[least].key.Less(e.key) {
			break
		}
		h.put(i, h.entries[least])
		i = least
	}
	h.put(i, e)
}

func (h *Heap[T]) put(i int, e entry[T]) { h.entries[i], e.handle.position = e, i+1 }
