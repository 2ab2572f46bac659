package data_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/test/inprocess"
)

// The clock of an idle node ticks four times a second, so each of these deadlines needs a tick of its own.
func TestAnIdleNodeEndsAWaitAtItsDeadline(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		for _, wait := range []time.Duration{10 * time.Millisecond, 50 * time.Millisecond, 300 * time.Millisecond} {
			advance(time.Second + time.Millisecond)
			took := timed(func() {
				_, err := n.client.Get(t.Context(), "never", datasystem.Wait(wait))
				require.ErrorIs(t, err, datasystem.ErrNotFound)
			})
			require.InDelta(t, wait, took, float64(10*time.Millisecond))
		}
	})
}

func TestAWaitingReaderIsAnsweredWhenItsLastKeyIsWritten(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		time.AfterFunc(time.Second, func() { n.set("small", []byte("value")) })
		time.AfterFunc(7*time.Second, func() { n.set("large", filled(large, 'l')) })
		defer advance(time.Second) // the reader may be answered before the writer
		began := time.Now()
		views, err := n.Client("").Data().GetMany(t.Context(), []string{"small", "large"}, datasystem.Wait(time.Minute))
		require.NoError(t, err)
		defer views.Release()
		require.Equal(t, 7*time.Second, time.Since(began))
		require.Equal(t, "value", string(views[0].Bytes()))
		require.Len(t, views[1].Bytes(), large)
	})
}

func TestKeysEndAfterTheirTTLAndTheirMemoryIsFreed(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.set("written", filled(large, 'w'), datasystem.TTL(5*time.Second))
		n.set("expired-later", filled(large, 'e'))
		n.set("extended", []byte("value"), datasystem.TTL(5*time.Second))
		require.NoError(t, n.client.Expire(t.Context(), 5*time.Second, "expired-later"))
		require.NoError(t, n.client.Expire(t.Context(), time.Minute, "extended"))
		advance(5*time.Second - time.Millisecond)
		require.EqualValues(t, 2*large, n.Store.Stats().Live)
		advance(time.Second)
		require.Zero(t, n.Store.Stats().Live, "nobody has to ask for a key to end it")
		n.requireNoValue("written")
		n.requireNoValue("expired-later")
		n.requireValue("extended", []byte("value"))
	})
}

func TestTheEndOfASessionGivesBackItsReferences(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		holder := n.Client("")
		require.NoError(t, holder.Data().Refer(t.Context(), "key"))
		n.set("key", filled(large, 'k'))
		references, err := n.client.References(t.Context(), "key")
		require.NoError(t, err)
		require.Equal(t, []uint64{1}, references)
		require.NoError(t, holder.Close())
		advance(time.Second)
		n.requireNoValue("key")
		require.Zero(t, n.Store.Stats().Live)
	})
}

func TestWithoutADiskTheLeastRecentlyUsedKeysThatMayEndMakeRoom(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		const count = 2 * inprocess.SharedMemory / large
		value, mayEnd := filled(large, 'v'), datasystem.Mode(datasystem.MemoryEvict)
		n.set("must-stay", value)
		n.set("read-often", value, mayEnd)
		for i := range count {
			n.set(fmt.Sprint(i), value, mayEnd)
			n.requireValue("read-often", value)
			advance(time.Second)
		}
		n.requireValue("must-stay", value)
		n.requireValue(fmt.Sprint(count-1), value)
		for i := range count / 2 {
			n.requireNoValue(fmt.Sprint(i))
		}
	})
}

func TestABatchReportsEachKeyThatFailsAndWritesTheOthers(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.set("taken", []byte("old"))
		pairs := []datasystem.Pair{{Key: "free", Value: []byte("new")}, {Key: "taken", Value: filled(large, 'n')}}
		var failures datasystem.Failures
		require.ErrorAs(t, n.client.SetMany(t.Context(), pairs, datasystem.IfAbsent()), &failures)
		require.Len(t, failures, 1)
		require.Equal(t, "taken", failures[0].Key)
		require.ErrorIs(t, failures[0].Err, datasystem.ErrExists)
		n.requireValue("free", []byte("new"))
		n.requireValue("taken", []byte("old"))
		require.Zero(t, n.Store.Stats().Live, "the refused value is freed")
	})
}

func TestAListOfManyPagesHasEachKeyOfItsPrefixAndTenantOnce(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		pairs := []datasystem.Pair{{Key: "other"}}
		want := map[string]int{}
		for i := range 2500 {
			pairs = append(pairs, datasystem.Pair{Key: fmt.Sprint("listed/", i), Value: []byte("value")})
			want[fmt.Sprint("listed/", i)] = 1
		}
		pairs[0].Value = []byte("value")
		require.NoError(t, n.client.SetMany(t.Context(), pairs))
		require.NoError(t, n.Client("blue").Data().Set(t.Context(), "listed/blue", []byte("value")))
		got := map[string]int{}
		for stat, err := range n.client.List(t.Context(), "listed/") {
			require.NoError(t, err)
			got[stat.Key]++
		}
		require.Equal(t, want, got)
	})
}

func TestStatSaysWhereAValueIsAndWhenItEnds(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.set("key", filled(large, 'k'), datasystem.TTL(time.Minute), datasystem.Seal())
		stats, err := n.client.Stat(t.Context(), "key", "missing")
		require.NoError(t, err)
		require.Equal(t, []any{uint64(large), true, "a", "a"}, []any{stats[0].Size, stats[0].Sealed, stats[0].Home, stats[0].Keeper})
		require.Equal(t, time.Minute, time.Until(stats[0].Expires))
		require.Zero(t, stats[1].Version)
	})
}

func TestOperationsAreCountedByKeyAndTimedByRequest(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		value := []byte("value")
		require.NoError(t, n.client.SetMany(t.Context(), []datasystem.Pair{{Key: "a", Value: value}, {Key: "b", Value: value}, {Key: "c", Value: value}}))
		views, err := n.client.GetMany(t.Context(), []string{"a", "b", "missing"}, datasystem.Wait(time.Second))
		require.NoError(t, err)
		views.Release()
		require.NoError(t, n.client.Delete(t.Context(), "a"))
		require.Subset(t, n.Data().Counters(), map[string]uint64{
			"keys": 2, "keys_written_total": 3, "keys_hits_total": 2, "keys_misses_total": 1, "keys_deleted_total": 1,
		})
		var immediate, waited yr.Latency
		immediate.Add(0)
		waited.Add(time.Second)
		require.Equal(t, map[string]yr.Latency{"set": immediate, "get": waited, "names": immediate}, n.Data().KeyLatencies())
	})
}
