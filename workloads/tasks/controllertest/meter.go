package controllertest

import (
	"context"
	"errors"
	"sync/atomic"

	"yr/pkg/durable"
)

// Meter counts what controllers ask of the records, and can make a transaction fail.
type Meter struct {
	durable.Store
	Reads   atomic.Int64 // requests, plus the records that ranges returned
	Commits atomic.Int64
	Written atomic.Int64 // bytes

	ReadRequests atomic.Int64 // calls of Get and Range

	// FailAt is the value of Commits from which all transactions fail, which stops their controllers. 0 means never.
	FailAt atomic.Int64
}

// Get implements durable.Store.
func (m *Meter) Get(ctx context.Context, key string) (durable.Record, bool, error) {
	m.Reads.Add(1)
	m.ReadRequests.Add(1)
	return m.Store.Get(ctx, key)
}

// Range implements durable.Store.
func (m *Meter) Range(ctx context.Context, from, to string, limit int) (durable.Page, error) {
	page, err := m.Store.Range(ctx, from, to, limit)
	m.Reads.Add(int64(1 + len(page.Records)))
	m.ReadRequests.Add(1)
	return page, err
}

// Apply implements durable.Store.
func (m *Meter) Apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	if n, failAt := m.Commits.Add(1), m.FailAt.Load(); failAt != 0 && n >= failAt {
		return durable.Result{}, errors.New("the test has cut off the records")
	}
	for _, w := range t.Do {
		m.Written.Add(int64(len(w.Key) + len(w.Value)))
	}
	return m.Store.Apply(ctx, t)
}
