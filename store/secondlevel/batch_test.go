package secondlevel

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

// slow lets transactions gather.
type slow struct {
	durable.Store
	mu    sync.Mutex
	sent  int
	gate  chan struct{}
	taken atomic.Int64 // changes that have come to the gate
}

func (s *slow) Apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	s.taken.Add(int64(len(t.If)))
	<-s.gate
	s.mu.Lock()
	s.sent++
	s.mu.Unlock()
	return s.Store.Apply(ctx, t)
}

func TestWritesThatWaitGoTogether(t *testing.T) {
	memory := engine.NewMemory()
	require.NoError(t, memory.Open(t.Context()))
	defer func() { require.NoError(t, memory.Close(context.Background())) }()
	store := &slow{Store: memory, gate: make(chan struct{})}
	l, other := newRecords(store, nil), newRecords(memory, nil)
	for i := range 20 { // this node does not know of these
		put(t, other, key(fmt.Sprint(i)), 5, "former")
	}
	var wg sync.WaitGroup
	write := func(i int, version uint64, size int) {
		wg.Go(func() {
			err := l.Put(context.Background(), key(fmt.Sprint(i)), Meta{Version: version, Size: uint64(size)}, strings.NewReader(strings.Repeat("v", size))) //nolint:gosec // small
			if size > RecordsMost {
				require.Equal(t, yr.ParamInvalid, yr.CodeOf(err))
				return
			}
			require.NoError(t, err)
		})
	}
	for i := range 300 {
		write(i, 9, 1000*(i%20))
		write(i, 8, 10)
	}
	require.Eventually(t, func() bool {
		l.batcher.mu.Lock()
		defer l.batcher.mu.Unlock()
		return len(l.batcher.waiting)+int(store.taken.Load()) == 600
	}, 10*time.Second, time.Millisecond)
	given, over := context.WithCancel(t.Context())
	over()
	require.Error(t, l.Delete(given, key("1"), 99), "of who does not wait")
	close(store.gate)
	wg.Wait()
	require.NoError(t, l.Close(t.Context()))
	require.Less(t, store.sent, 60)
	for i := range 300 {
		reads(t, other, key(fmt.Sprint(i)), 9, strings.Repeat("v", 1000*(i%20)))
	}
}
func TestAFewSmallWritesWaitForTheRunningTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := engine.NewMemory()
		require.NoError(t, memory.Open(t.Context()))
		defer func() { require.NoError(t, memory.Close(context.Background())) }()
		store := &slow{Store: memory, gate: make(chan struct{})}
		l := newRecords(store, nil)
		var wg sync.WaitGroup
		for i := range 1 + manyChanges {
			wg.Go(func() { put(t, l, key(fmt.Sprint(i)), 1, "v") })
			synctest.Wait()
			if i < manyChanges {
				require.EqualValues(t, 1, store.taken.Load(), "changes that are on their way")
			}
		}
		require.EqualValues(t, 1+manyChanges, store.taken.Load(), "many changes do not wait")
		close(store.gate)
		wg.Wait()
		require.NoError(t, l.Close(t.Context()))
		require.Equal(t, 2, store.sent)
	})
}
