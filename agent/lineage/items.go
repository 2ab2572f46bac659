package lineage

import (
	"slices"

	"yr/pkg/yr"
)

// The results of a generator are its items, which are added while it runs.

const (
	itemSize        = 64   // about what an item costs, in bytes
	minCompactItems = 1024 // a generator with fewer items keeps the released ones
)

// KeepGenerator keeps a generator that is still running. The caller sets the Call of what it returns.
func (l *Calls[C]) KeepGenerator(e Ended) *Call[C] {
	c := &Call[C]{id: e.ID, left: e.Runs, size: record + e.Size, generator: true, running: true}
	l.add(c, e.Arguments)
	return c
}

// AddItem records an item that could be lost.
func (l *Calls[C]) AddItem(c *Call[C], item yr.ID) {
	if c.gone {
		return
	}
	before := len(c.items)
	if before >= max(c.compactAt, minCompactItems) && c.needed == 0 {
		l.dropReleasedItems(c)
	}
	c.items, l.of[item] = append(c.items, item), c
	c.returns = len(c.items)
	growth := (len(c.items) - before) * itemSize
	c.size += growth
	l.size += growth
	l.trim()
}

// dropReleasedItems keeps an endless generator from using up the budget.
func (l *Calls[C]) dropReleasedItems(c *Call[C]) {
	c.items = slices.DeleteFunc(c.items, func(item yr.ID) bool {
		released := !l.objects.Exists(item)
		if released {
			delete(l.of, item)
		}
		return released
	})
	c.compactAt, c.lastWanted = 2*len(c.items), 0
}

// GeneratorEnded is called at the end of each call of a generator, the first one included.
func (l *Calls[C]) GeneratorEnded(c *Call[C]) {
	c.Ended()
	if c.needed == 0 && !l.wanted(c) {
		l.forget(c)
	}
}

// Items returns the recorded items, even after the call was forgotten.
func (c *Call[C]) Items() []yr.ID { return c.items }

// SpendRun counts the restart of a running generator, and reports whether a run was left.
func (c *Call[C]) SpendRun() bool {
	if c.left == 0 {
		return false
	}
	c.left--
	return true
}
