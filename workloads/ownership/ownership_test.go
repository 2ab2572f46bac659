package ownership

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// faultyStore injects faults between a node and the records. It can fail requests, or block them as if the daemon were paused.
type faultyStore struct {
	durable.Store
	cut, paused atomic.Bool
}

var errCut = errors.New("cut off")

func (l *faultyStore) pass() error {
	for time.Sleep(time.Millisecond); l.paused.Load(); {
		time.Sleep(50 * time.Millisecond)
	}
	if l.cut.Load() {
		return errCut
	}
	return nil
}

func (l *faultyStore) Get(ctx context.Context, key string) (durable.Record, bool, error) {
	if err := l.pass(); err != nil {
		return durable.Record{}, false, err
	}
	return l.Store.Get(ctx, key)
}

func (l *faultyStore) Apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	if err := l.pass(); err != nil {
		return durable.Result{}, err
	}
	result, err := l.Store.Apply(ctx, t)
	return result, errors.Join(err, l.pass()) // the response may be lost too
}

func (l *faultyStore) Renew(ctx context.Context, lease durable.Lease) error {
	if err := l.pass(); err != nil {
		return err
	}
	return errors.Join(l.Store.Renew(ctx, lease), l.pass())
}

func (l *faultyStore) Revoke(ctx context.Context, lease durable.Lease) error {
	if err := l.pass(); err != nil {
		return err
	}
	return l.Store.Revoke(ctx, lease)
}

type master struct {
	*Member
	store *faultyStore
	items *WorkItems
}

// history runs three work items on three masters. Each term writes continuously.
type history struct {
	t       *testing.T
	records durable.Store

	mu      sync.Mutex
	masters [3]*master
	written map[string]write // the last successful write of each item
}

type write struct {
	node           yr.Node
	term, revision durable.Revision
	at             time.Time
}

func (h *history) start(i int) {
	m := &master{store: &faultyStore{Store: h.records}}
	m.Member = New(Options{Node: yr.Node(fmt.Sprint(i)), Master: true, Records: m.store, Nodes: h.nodes})
	m.items = NewWorkItems(m.Member, "item/", func(term context.Context, item durable.Record, fence durable.Condition) {
		lease := m.CurrentLease()
		for retry.Sleep(term, 100*time.Millisecond) {
			if m.ValidLease(0) == lease && !m.store.cut.Load() {
				_, lives, _ := h.records.Get(context.Background(), presenceKey(lease))
				if !lives && m.ValidLease(0) == lease {
					h.t.Errorf("node %s is sure of a lease that has ended", m.Node)
				}
			}
			result, _ := m.store.Apply(term, durable.Txn{If: []durable.Condition{fence}, Do: []durable.Write{{Key: "work/" + item.Key}}})
			if result.OK {
				h.wrote(item.Key, write{m.Node, fence.Revision, result.Revision, time.Now()})
			}
		}
	})
	require.NoError(h.t, m.Open(h.t.Context()))
	m.items.Open(func() bool { return true }, func(context.Context, durable.Record) bool { return true })
	h.mu.Lock()
	defer h.mu.Unlock()
	h.masters[i] = m
}

func (h *history) wrote(item string, w write) {
	h.mu.Lock()
	defer h.mu.Unlock()
	last := h.written[item]
	if w.revision > last.revision && w.term < last.term || w.revision < last.revision && w.term > last.term {
		h.t.Errorf("%s: %+v and %+v are out of order", item, last, w)
	}
	if w.revision > last.revision {
		h.written[item] = w
	}
}

func (h *history) nodes(context.Context) (views []yr.NodeView, _ error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range h.masters {
		if m != nil && !m.Draining() {
			views = append(views, yr.NodeView{ID: m.Node, Master: true, State: yr.NodeReady})
		}
	}
	return views, nil
}

func (m *master) stop() {
	m.items.Close(context.Background())
	_ = m.Close(context.Background())
}

// requireProgress checks that a node other than without worked on each item in the last second.
func (h *history) requireProgress(without yr.Node) {
	h.mu.Lock()
	defer h.mu.Unlock()
	require.Len(h.t, h.written, 3)
	for item, w := range h.written {
		require.True(h.t, w.node != without && time.Since(w.at) < time.Second, "%s: %+v", item, w)
	}
}

func TestOneOwnerAtATimeThroughPausesKillsPartitionsAndDrains(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			t.Log("seed", seed)
			random, records := rand.New(rand.NewPCG(seed, 0)), engine.NewMemory()
			require.NoError(t, records.Open(t.Context()))
			defer records.Close(context.Background())
			h := &history{t: t, records: records, written: map[string]write{}}
			for i := range h.masters {
				_, err := durable.Put(t.Context(), records, fmt.Sprint("item/", i), nil)
				require.NoError(t, err)
				h.start(i)
				defer func() { h.masters[i].stop() }()
			}
			for range 20 {
				i, lasts := random.IntN(3), time.Duration(random.IntN(12_000))*time.Millisecond
				m := h.masters[i]
				switch kind := random.IntN(4); kind {
				case 0, 1:
					fault := []*atomic.Bool{&m.store.cut, &m.store.paused}[kind]
					fault.Store(true)
					time.Sleep(lasts)
					if lasts > LeaseTTL+3*time.Second {
						h.requireProgress(m.Node)
					}
					fault.Store(false)
				case 2:
					m.store.cut.Store(true)
					m.stop()
					time.Sleep(lasts)
					h.start(i)
				case 3:
					m.SetDraining(true)
					time.Sleep(2 * time.Second)
					require.Empty(t, m.DrainBlockers())
					h.requireProgress(m.Node)
					m.SetDraining(false)
				}
				time.Sleep(LeaseTTL + 3*time.Second)
				h.requireProgress("")
			}
		})
	}
}

func TestTheOnlyMasterKeepsItsKeysAndDelaysNoDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := engine.NewMemory()
		require.NoError(t, records.Open(t.Context()))
		defer records.Close(context.Background())
		m := New(Options{Node: "a", Master: true, Records: records, Nodes: func(context.Context) ([]yr.NodeView, error) {
			return []yr.NodeView{{ID: "b", State: yr.NodeReady}}, nil
		}})
		require.NoError(t, m.Hold(t.Context(), Key{Name: "k"}, func(term context.Context, _ Owner) {
			m.SetDraining(true)
			synctest.Wait()
			require.NoError(t, term.Err())
			require.Empty(t, m.DrainBlockers())
		}))
		owner, err := m.Owner(t.Context(), Key{Name: "k"})
		require.NoError(t, err)
		require.Zero(t, owner)
	})
}
