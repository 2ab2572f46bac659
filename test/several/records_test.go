//go:build long

package several

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/records"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

// TestLongRecordsOfMastersThatStandStill has programs on three masters count in one record, each
// adding to what it read, while one master after the other stands still, the leader among them.
// No number is given twice, and nobody reads an older one than was answered before they asked.
func TestLongRecordsOfMastersThatStandStill(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 3, 0)
	mastersAre(t, c.Nodes[0], "a", "b", "c")
	const key = "counter"
	ctx, end := context.WithCancel(t.Context())
	var (
		programs sync.WaitGroup
		latest   atomic.Uint64 // revision that a program had as an answer
		answered atomic.Int64  // numbers written, as far as their writers know
		unknown  atomic.Int64  // writes that may have happened
	)
	for at, n := range c.Nodes {
		client, err := yr.Open(t.Context(), yr.Options{Socket: n.Session.Socket})
		require.NoError(t, err)
		defer client.Close()
		if at == 0 {
			_, err = client.Records().Put(t.Context(), key, []byte("0"))
			require.NoError(t, err)
		}
		programs.Go(func() {
			for ctx.Err() == nil {
				before := latest.Load()
				r, err := client.Records().Get(ctx, key)
				if err != nil {
					continue
				}
				if uint64(r.Revision) < before {
					t.Errorf("program %d reads revision %d, though %d was answered before", at, r.Revision, before)
				}
				number, _ := strconv.Atoi(string(r.Value))
				written, err := client.Records().Put(ctx, key, strconv.AppendInt(nil, int64(number+1), 10), records.At(r.Revision))
				switch {
				case err == nil:
					answered.Add(1)
					raise(&latest, uint64(written))
				case errors.Is(err, records.ErrUnknown), ctx.Err() != nil:
					unknown.Add(1)
				}
			}
		})
	}
	for _, still := range c.Nodes {
		was := answered.Load()
		still.Host.Pause()
		require.Eventually(t, func() bool { return answered.Load() > was+20 }, harness.Patience, 10*time.Millisecond,
			"two masters of three go on without node %s", still.Name)
		still.Host.Resume()
		c.Whole()
	}
	end()
	programs.Wait()
	client, err := yr.Open(t.Context(), yr.Options{Socket: c.Nodes[2].Session.Socket})
	require.NoError(t, err)
	defer client.Close()
	r, err := client.Records().Get(t.Context(), key)
	require.NoError(t, err)
	number, err := strconv.ParseInt(string(r.Value), 10, 64)
	require.NoError(t, err)
	require.GreaterOrEqual(t, number, answered.Load(), "an answered write is gone")
	require.LessOrEqual(t, number, answered.Load()+unknown.Load(), "a write happened twice")
}

// raise makes number at least n.
func raise(number *atomic.Uint64, n uint64) {
	for was := number.Load(); was < n; was = number.Load() {
		if number.CompareAndSwap(was, n) {
			return
		}
	}
}
