package engine

// Connects a voter with its Budget, which counts the records and decides which transactions may add to them.
// The counts are in memory only, so they are no part of the replicated state.

import (
	"errors"

	"yr/pkg/durable"
)

func (h *head) usage(key string) (bytes, records int64) {
	if !h.exists() {
		return 0, 0
	}
	return int64(len(key)) + h.size, 1
}

// count reports that a record was replaced. Either head may be that of no record.
//
// hot: every write.
func (m *machine) count(key string, old, next *head) {
	oldBytes, oldRecords := old.usage(key)
	bytes, records := next.usage(key)
	if m.budget != nil && bytes != oldBytes {
		m.budget.Count(key, bytes-oldBytes, records-oldRecords)
	}
}

// recount counts the existing records in the background. No entry may be applied during the call.
func (g *Group) recount() {
	m := g.fsm.m
	if g.options.Budget == nil {
		return
	}
	endView, err := g.fsm.view()
	if err != nil {
		return
	}
	m.budget = g.options.Budget
	done, tables := m.budget.Recount(), m.db.NewSnapshot()
	release := func() {
		_ = tables.Close()
		endView()
	}
	started := g.wg.Go(func() {
		defer release()
		lower, upper := m.keys.bounds(tableRecord)
		err := scan(tables, lower, upper, func(key, value []byte) (bool, error) {
			r, err := decodeStored(value)
			g.options.Budget.Count(string(rest(key)), int64(len(rest(key)))+r.size, 1)
			return true, errors.Join(err, g.life.Err())
		})
		if err == nil { // damage has stopped the voter already
			done()
		}
	})
	if !started {
		release()
	}
}

// admit asks the budget on the leader. A retry of a request that was applied passes, and gets its first answer.
func (g *Group) admit(t durable.Txn, r request) error {
	if g.options.Budget == nil || t.UseReserve {
		return nil
	}
	if g.leading.Load() == nil {
		return g.notLeader()
	}
	err := g.options.Budget.Admit(t, g.storedBytes)
	if err != nil && g.wasAnswered(r) {
		return nil
	}
	return err
}

func (g *Group) storedBytes(key string) int64 {
	r, _, _ := g.find(key) // an unreadable record counts as missing
	h := r.head()
	bytes, _ := h.usage(key)
	return bytes
}

func (g *Group) wasAnswered(r request) bool {
	done, err := g.fsm.view()
	if err != nil {
		return false
	}
	defer done()
	_, known, _ := load(g.fsm.m.db, g.fsm.m.keys.answer(r), decodeAnswer)
	return known
}
