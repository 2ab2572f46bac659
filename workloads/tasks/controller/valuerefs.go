package controller

// Which invocations need a stored value. A value is safe until the sweep has passed its last use, and the sweep gives
// a hold to each surviving invocation whose input refers to the value. So a start stores no references, and the
// invocations of earlier releases need none.

import (
	"bytes"
	"slices"
	"strings"

	"yr/workloads/tasks"
)

const (
	// referenceMark is in each pickle that refers to a stored value; see yr/_workloads/tasks/data/values.py.
	referenceMark = "_stored"
	sumLen        = 64  // of a SHA-256 in hex
	maxNested     = 256 // entries of Controller.nestedValues
)

// sumsIn returns everything in a pickle that may be the SHA-256 of a stored value.
func sumsIn(data []byte) (sums []string) {
	if !bytes.Contains(data, []byte(referenceMark)) {
		return nil
	}
	for word := range bytes.FieldsFuncSeq(data, func(r rune) bool { return (r < '0' || r > '9') && (r < 'a' || r > 'f') }) {
		if len(word) == sumLen {
			sums = append(sums, string(word))
		}
	}
	return sums
}

// unnamedValues returns the values of a start whose inputs do not show which of them they need.
func (s *Start) unnamedValues() []string {
	isValue := func(sum string) bool { return slices.Contains(s.Values, sum) }
	namesValue := func(input []byte) bool { return slices.ContainsFunc(sumsIn(input), isValue) }
	if len(s.Values) == 0 || slices.ContainsFunc(s.Inputs, namesValue) {
		return nil
	}
	return s.Values
}

// holdUnnamedValues must be called before the invocations are stored. After a crash, the audit removes the holds.
func (q *queue) holdUnnamedValues(s *Start, ids []tasks.ID) {
	for _, sum := range s.unnamedValues() {
		for _, id := range ids {
			q.store.holdValue(id, 0, valueName(q.function.Queue, sum))
		}
	}
}

// holdEventValues keeps the values of a pending event's start. The sweep may have passed the receiver already.
func (s *store) holdEventValues(receiver tasks.ID, start *Start) {
	for _, sum := range start.Values {
		if name := valueName(start.Queue, sum); !s.exists(holdsOf(receiver) + name) {
			s.holdValue(receiver, noRound, name)
		}
	}
}

// valuesOf returns the names of the values that an invocation's input and its committed pending events refer to.
func (c *Controller) valuesOf(v *tasks.Invocation) (names []string) {
	for _, name := range c.store.valuesIn(v.ID.Queue(), v.Input) {
		names = append(append(names, name), c.valuesInValue(name)...)
	}
	if v.Key == "" || !v.Extras {
		return names
	}
	for r := range c.store.committed(extrasOf(v.ID) + "start/") {
		var s Start
		c.store.check(decode(r, &s))
		for _, sum := range s.Values {
			names = append(names, valueName(s.Queue, sum))
		}
	}
	return names
}

// valuesInValue returns the values to which a stored value refers. Those refer to no further ones.
func (c *Controller) valuesInValue(name string) []string {
	if _, known := c.nestedValues[name]; !known {
		if len(c.nestedValues) == maxNested {
			clear(c.nestedValues)
		}
		r, _, err := c.opt.Records.Get(c.ctx, valuePrefix+name)
		c.store.check(err)
		c.nestedValues[name] = c.store.valuesIn(tasks.ID(name).Queue(), r.Value)
	}
	return c.nestedValues[name]
}

// valuesIn returns the names of a queue's values to which a pickle refers.
func (s *store) valuesIn(q tasks.Queue, data []byte) (names []string) {
	candidates := map[string]bool{}
	for _, sum := range sumsIn(data) {
		candidates[valueName(q, sum)] = true
	}
	if len(candidates) > maxValues { // most are the user's own checksums
		for r := range s.committed(usePrefix + q.Prefix()) {
			if name := strings.TrimPrefix(r.Key, usePrefix); candidates[name] {
				names = append(names, name)
			}
		}
		return names
	}
	for name := range candidates {
		if s.exists(usePrefix + name) {
			names = append(names, name)
		}
	}
	return names
}

func (q *queue) putValueExpiry(name string, used tasks.Time) {
	q.store.put(valueExpiriesOf(q.function.Project)+sortable(used)+name, nil)
}

// expireValue deletes a value that nothing needs. Any other value keeps an expiry entry or a hold.
func (c *Controller) expireValue(name string) {
	var used tasks.Time
	q := c.Catalog.queues[tasks.ID(name).Queue()]
	if q == nil || !c.store.get(usePrefix+name, &used) {
		return
	}
	isRecent := used >= c.cutoff(q.function.Project) && !c.isInFuture(used)
	invocations := c.index.ranges[anyState][prefixOf(q.function.Queue, anyState)]
	awaitsSweep := invocations != nil && invocations.next(sortKeyAt(used)) < sortKeyAt(q.stats.Swept)
	awaitsStart := c.clusterNow.Since(used) < unusedTTL && c.store.exists(uploadPrefix+name)
	if isRecent || awaitsSweep || awaitsStart {
		c.store.reserve()
		q.putValueExpiry(name, min(used, c.clusterNow))
	} else if !c.store.hasCommitted(holdersOf(name)) {
		c.store.removeValue(name)
		delete(c.nestedValues, name)
	}
}

func (s *store) removeValue(name string) {
	s.reserve()
	s.remove(uploadPrefix + name)
	s.remove(usePrefix + name)
	s.remove(valuePrefix + name)
}
