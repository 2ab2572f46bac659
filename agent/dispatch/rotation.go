package dispatch

// turnSize is how many unchanged elements of a Rotation are examined at a time.
const turnSize = 16

// Rotation bounds the work on a set whose elements need attention both after a change and as time passes. The zero
// value is empty.
type Rotation[T comparable] struct {
	order   []T
	changed []T
	marked  map[T]bool // has all of order, and is true for those in changed
}

// Len returns the number of elements.
func (r *Rotation[T]) Len() int { return len(r.order) }

// Changed adds an element if it is new, and makes it part of the next turn.
func (r *Rotation[T]) Changed(element T) {
	if r.marked == nil {
		r.marked = make(map[T]bool)
	}
	marked, known := r.marked[element]
	if !known {
		r.order = append(r.order, element)
	}
	if !marked {
		r.marked[element], r.changed = true, append(r.changed, element)
	}
}

// Turn returns the next few elements in order, and then the others that have changed. An element for which keep is
// false is removed when the order reaches it, and is returned a last time.
func (r *Rotation[T]) Turn(keep func(T) bool) []T {
	count := min(turnSize, len(r.order))
	turn := append(make([]T, 0, count+len(r.changed)), r.order[:count]...)
	r.order = r.order[count:]
	for _, element := range turn {
		if keep(element) {
			r.marked[element], r.order = false, append(r.order, element)
		} else {
			delete(r.marked, element)
		}
	}
	for _, element := range r.changed {
		if r.marked[element] {
			r.marked[element], turn = false, append(turn, element)
		}
	}
	r.changed = r.changed[:0]
	return turn
}
