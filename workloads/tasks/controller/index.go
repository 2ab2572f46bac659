package controller

// The index of lists. The records order each queue's invocations by state and time. This index, which is only in
// memory, knows which of those key ranges have entries, and where they have none. A page therefore reads only the
// ranges that contribute to it, and a change of an invocation writes nothing more.

import (
	"maps"
	"slices"
	"strings"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

const (
	anyState tasks.State = ""

	sortKeyLen = 24
	endOfKeys  = "g" // after every sort key
	maxGaps    = 8   // of a range: its two ends, and the places where recent pages ended
)

// listIndex belongs to the event loop.
type listIndex struct {
	// ranges has every range of a surveyed queue that may have an entry, by state and prefix.
	ranges map[tasks.State]map[string]*keyRange
	// unsurveyed has the queues of earlier controllers that survey has not reached. Lists read all of these.
	unsurveyed map[tasks.Queue]*queue
}

// keyRange stands for a queue's invocations, for its entries of one state, or for its ready entries of one priority.
type keyRange struct {
	queue  *queue
	state  tasks.State
	prefix string
	gaps   []gap // disjoint; the one that was learned last is at the end
	writes int   // reveals that a key was written during a read
}

// gap says that a range has no entry with from <= ID.SortKey() < to.
type gap struct{ from, to string }

func (g gap) contains(sortKey string) bool { return g.from <= sortKey && sortKey < g.to }
func (g gap) isInner() bool                { return g.from != "" && g.to != endOfKeys }

func newListIndex() listIndex {
	x := listIndex{ranges: map[tasks.State]map[string]*keyRange{anyState: {}}, unsurveyed: map[tasks.Queue]*queue{}}
	for _, state := range tasks.States {
		x.ranges[state] = map[string]*keyRange{}
	}
	return x
}

// prefixOf returns the prefix of a queue's invocations, or of its entries in the state index.
func prefixOf(q tasks.Queue, state tasks.State) string {
	if state == anyState {
		return taskPrefix + q.Prefix()
	}
	return statesOf(state) + q.Prefix()
}

// noteWrite updates the index for a key that has been committed. Lists and surveys discover deletions.
//
// hot: for every key that is written.
func (c *Controller) noteWrite(key string) {
	state, length := anyState, len(key)-sortKeyLen
	switch {
	case strings.HasPrefix(key, taskPrefix):
	case strings.HasPrefix(key, statePrefix):
		state = tasks.State(key[len(statePrefix) : len(key)-idLen-1])
	case strings.HasPrefix(key, readyPrefix) && !isMovedEntry(key):
		state, length = tasks.Waiting, priorityPrefixLen
	default:
		return
	}
	r := c.index.ranges[state][key[:length]]
	if r == nil {
		number := idIn(key).Queue()
		if c.index.unsurveyed[number] != nil || c.Catalog.queues[number] == nil {
			return
		}
		r = c.index.rangeOf(c.Catalog.queues[number], state, key[:length])
		r.gaps = []gap{{"", endOfKeys}}
	}
	r.insert(idIn(key).SortKey())
}

// rangeOf returns a range. A new one has no known gaps.
func (x *listIndex) rangeOf(q *queue, state tasks.State, prefix string) *keyRange {
	if x.ranges[state][prefix] == nil {
		x.ranges[state][prefix] = &keyRange{queue: q, state: state, prefix: prefix}
	}
	return x.ranges[state][prefix]
}

func (r *keyRange) insert(sortKey string) {
	r.writes++
	for i, g := range r.gaps {
		if !g.contains(sortKey) {
			continue
		}
		if g.to != endOfKeys {
			r.gaps[i].to = sortKey
			return
		}
		r.gaps[i].from = sortKey + "\x00"
		if g.from == "" {
			r.gaps = append(r.gaps, gap{"", sortKey})
		}
		return
	}
}

// next returns the first sort key from a given one on at which the range may have an entry, or endOfKeys.
func (r *keyRange) next(from string) string {
	for _, g := range r.gaps {
		if g.contains(from) {
			return g.to
		}
	}
	return from
}

// learn adds a gap, and forgets a range that has turned out to be empty.
func (x *listIndex) learn(r *keyRange, learned gap) {
	if learned.from >= learned.to {
		return
	}
	r.gaps = slices.DeleteFunc(r.gaps, func(g gap) bool {
		touches := g.from <= learned.to && learned.from <= g.to
		if touches {
			learned = gap{min(g.from, learned.from), max(g.to, learned.to)}
		}
		return touches
	})
	r.gaps = append(r.gaps, learned)
	if len(r.gaps) > maxGaps {
		oldest := slices.IndexFunc(r.gaps, gap.isInner)
		r.gaps = slices.Delete(r.gaps, oldest, oldest+1)
	}
	if r.next("") == endOfKeys && x.ranges[r.state][r.prefix] == r {
		delete(x.ranges[r.state], r.prefix)
	}
}

// forget removes the ranges of a deleted version.
func (x *listIndex) forget(v *tasks.Version) {
	for _, ranges := range x.ranges {
		maps.DeleteFunc(ranges, func(_ string, r *keyRange) bool { return r.queue.function.Version == v.ID })
	}
}

// surveyAll builds the index for the queues of earlier controllers. One read passes over any number of empty queues.
func (c *Controller) surveyAll() {
	var numbers []tasks.Queue
	c.once(func() { numbers = slices.Sorted(maps.Keys(c.index.unsurveyed)) })
	c.walk(func(from string) string {
		if len(numbers) == 0 {
			return ""
		}
		first := c.store.page(taskPrefix, prefixOf(numbers[0], anyState), 1).Records
		for len(numbers) > 0 && (len(first) == 0 || numbers[0] < idIn(first[0].Key).Queue()) {
			delete(c.index.unsurveyed, numbers[0])
			numbers = numbers[1:]
		}
		if len(numbers) > 0 && numbers[0] == idIn(first[0].Key).Queue() {
			q := c.index.unsurveyed[numbers[0]]
			if next := q.indexPage(from); next != "" {
				return next
			}
			// Releases up to 0.4.0 did not store the sequence of an invocation that was canceled from its start.
			q.stats.Sequence = max(q.stats.Sequence, idIn(first[0].Key).Sequence())
			c.survey(q)
			numbers = numbers[1:]
		}
		return taskPrefix
	})
}

// survey finds the first entry of each range of a queue.
func (c *Controller) survey(q *queue) {
	number := q.function.Queue
	isNew := c.index.unsurveyed[number] != nil
	for state, ranges := range c.index.ranges {
		prefix, first := prefixOf(number, state), endOfKeys
		if state == tasks.Running || !isNew && ranges[prefix] == nil {
			continue
		}
		for _, r := range c.store.page(prefix, "", 1).Records {
			first = idIn(r.Key).SortKey()
		}
		c.index.learn(c.index.rangeOf(q, state, prefix), gap{"", first})
	}
	if isNew && q.fill() {
		for _, key := range q.firstOfEachPriority() {
			r := c.index.rangeOf(q, tasks.Waiting, key[:priorityPrefixLen])
			c.index.learn(r, gap{"", sortKeyAt(q.stats.Sequence)})
		}
	}
	delete(c.index.unsurveyed, number)
}

// sortKeyAt returns the first sort key with a sequence.
func sortKeyAt(sequence tasks.Time) string { return tasks.NewID(0, sequence, 0).SortKey() }

// isMovedEntry reports whether a ready entry is that of another queue's invocation. The state index has those.
func isMovedEntry(key string) bool {
	return !strings.HasPrefix(key[len(readyPrefix):], string(idIn(key)[:queueLen]))
}

func sortKeyIn(r durable.Record) string { return idIn(r.Key).SortKey() }
