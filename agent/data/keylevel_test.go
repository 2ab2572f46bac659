package data_test

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/config"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/store/secondlevel"
	"yr/test/inprocess"
)

var (
	through = datasystem.Mode(datasystem.WriteThrough)
	back    = datasystem.Mode(datasystem.WriteBack)
)

// storage is a second level in a directory, which a test can make slow or broken.
type storage struct {
	secondlevel.Level
	t      *testing.T
	delay  atomic.Int64 // of each operation
	broken atomic.Bool

	quickDeletes atomic.Bool // deletions are neither slow nor broken
}

func withStorage(t *testing.T, test func(t *testing.T, s *storage)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		level, err := secondlevel.New(secondlevel.Options{Config: config.SecondLevel{Dir: t.TempDir()}, ID: "cluster"})
		require.NoError(t, err)
		require.NoError(t, level.Open(t.Context()))
		t.Cleanup(func() { require.NoError(t, level.Close(context.Background())) })
		test(t, &storage{Level: level, t: t})
	})
}

// withEachSize runs a test with a value that travels in its frame, and with one in shared memory.
func withEachSize(t *testing.T, test func(t *testing.T, s *storage, value []byte)) {
	for name, size := range map[string]int{"small": 10, "large": large} {
		t.Run(name, func(t *testing.T) {
			withStorage(t, func(t *testing.T, s *storage) { test(t, s, filled(size, 'v')) })
		})
	}
}

// node starts a node whose memory is empty.
func (s *storage) node() *node {
	n := open(s.t, inprocess.Options{Second: s})
	synctest.Wait()
	return n
}

func (s *storage) setDelay(d time.Duration) { s.delay.Store(int64(d)) }

func (s *storage) enter(ctx context.Context) error {
	select {
	case <-time.After(time.Duration(s.delay.Load())):
	case <-ctx.Done():
		return yr.Wrap("storage", yr.DeadlineExceeded, ctx.Err())
	}
	if s.broken.Load() {
		return yr.E("storage", yr.DiskFailed, "it is broken")
	}
	return nil
}

func (s *storage) Put(ctx context.Context, k secondlevel.Key, m secondlevel.Meta, value io.ReaderAt) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	return s.Level.Put(ctx, k, m, value)
}

func (s *storage) Stage(ctx context.Context, k secondlevel.Key, size uint64, value io.ReaderAt) (secondlevel.Staged, error) {
	if err := s.enter(ctx); err != nil {
		return nil, err
	}
	return s.Level.Stage(ctx, k, size, value)
}

func (s *storage) Get(ctx context.Context, k secondlevel.Key, version uint64, room func(uint64) ([]byte, error)) (secondlevel.Meta, error) {
	if err := s.enter(ctx); err != nil {
		return secondlevel.Meta{}, err
	}
	return s.Level.Get(ctx, k, version, room)
}

func (s *storage) Delete(ctx context.Context, k secondlevel.Key, upTo uint64) error {
	if !s.quickDeletes.Load() {
		if err := s.enter(ctx); err != nil {
			return err
		}
	}
	return s.Level.Delete(ctx, k, upTo)
}

func (s *storage) Load(ctx context.Context, first, last yr.Slot, f func(secondlevel.Key, secondlevel.Meta) error) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	return s.Level.Load(ctx, first, last, f)
}

// repairAfter breaks the storage for some time.
func (s *storage) repairAfter(d time.Duration) {
	s.broken.Store(true)
	time.AfterFunc(d, func() { s.broken.Store(false) })
}

func TestAWriteThroughIsAnsweredWhenTheStorageHasIt(t *testing.T) {
	withEachSize(t, func(t *testing.T, s *storage, value []byte) {
		n := s.node()
		s.setDelay(3 * time.Second)
		require.Equal(t, 3*time.Second, timed(func() { n.set("key", value, through) }))
		s.setDelay(0)
		s.node().requireValue("key", value)
	})
}

func TestAWriteBackIsAnsweredAtOnceAndSavedBeforeTheNodeStops(t *testing.T) {
	withEachSize(t, func(t *testing.T, s *storage, value []byte) {
		n := s.node()
		s.setDelay(3 * time.Second)
		s.quickDeletes.Store(true) // the write of a large value waits until the previous one is deleted
		require.Zero(t, timed(func() { n.set("key", value, back) }))
		n.Stop()
		s.setDelay(0)
		s.node().requireValue("key", value)
	})
}

func TestAStoppingNodeWaitsForStorageAtMost25Seconds(t *testing.T) {
	withStorage(t, func(t *testing.T, s *storage) {
		n := s.node()
		s.setDelay(time.Hour)
		n.set("key", []byte("value"), back)
		require.InDelta(t, 25*time.Second, timed(n.Stop), float64(time.Second))
	})
}

func TestAWriteThroughThatTheStorageRefusesLeavesTheOldValue(t *testing.T) {
	withStorage(t, func(t *testing.T, s *storage) {
		n := s.node()
		n.set("key", []byte("old"), through)
		s.broken.Store(true)
		require.ErrorIs(t, n.client.Set(t.Context(), "key", filled(large, 'n'), through), yr.DiskFailed)
		n.requireValue("key", []byte("old"))
		require.Zero(t, n.Store.Stats().Live, "the new value is freed")
	})
}

func TestALargeWriteThroughIsNotSeenBeforeItIsSavedNorAfterItsSessionHasEnded(t *testing.T) {
	withStorage(t, func(t *testing.T, s *storage) {
		n := s.node()
		n.set("key", []byte("old"), through)
		s.setDelay(3 * time.Second)
		writer := n.Client("")
		go func() { _ = writer.Data().Set(t.Context(), "key", filled(large, 'n'), through) }()
		advance(time.Second)
		n.requireValue("key", []byte("old"))
		require.NoError(t, writer.Close())
		advance(5 * time.Second)
		n.requireValue("key", []byte("old"))
		require.Zero(t, n.Store.Stats().Live)
	})
}

func TestAReaderWaitsForSlowStorageOnce(t *testing.T) {
	withEachSize(t, func(t *testing.T, s *storage, value []byte) {
		s.node().set("key", value, through)
		n := s.node()
		s.setDelay(30 * time.Second)
		require.Equal(t, 30*time.Second, timed(func() { n.requireValue("key", value) }))
		require.Zero(t, timed(func() { n.requireValue("key", value) }))
		require.EqualValues(t, 1, n.Data().Counters()["keys_second_level_reads_total"])
	})
}

func TestANodeThatStartsWhileTheStorageIsBrokenFindsItsKeysAfterwards(t *testing.T) {
	withStorage(t, func(t *testing.T, s *storage) {
		s.node().set("key", []byte("value"), through)
		s.repairAfter(2500 * time.Millisecond)
		s.node().requireValue("key", []byte("value"))
	})
}

func TestADeletionIsRepeatedUntilTheStorageTakesIt(t *testing.T) {
	withStorage(t, func(t *testing.T, s *storage) {
		n := s.node()
		n.set("key", []byte("value"), through)
		s.repairAfter(2500 * time.Millisecond)
		require.NoError(t, n.client.Delete(t.Context(), "key"))
		advance(4 * time.Second)
		s.node().requireNoValue("key")
	})
}

func TestATTLOutlivesTheMemoryOfItsNode(t *testing.T) {
	withStorage(t, func(t *testing.T, s *storage) {
		n := s.node()
		n.set("key", []byte("value"), through)
		require.NoError(t, n.client.Expire(t.Context(), 10*time.Second, "key"))
		advance(time.Second)
		n.Stop()
		next := s.node()
		next.requireValue("key", []byte("value"))
		advance(10 * time.Second)
		next.requireNoValue("key")
	})
}

func TestSavedStateDoesNotExpireWhileNoNodeRuns(t *testing.T) {
	withStorage(t, func(t *testing.T, s *storage) {
		const month = 30 * 24 * time.Hour
		keyOf := func(name string) secondlevel.Key {
			name = string(yr.DefaultTenant.Hidden()) + "$" + name
			return secondlevel.Key{Name: name, Slot: yr.SlotOf("", []byte(name))}
		}
		for _, name := range []string{"state/a", "checkpoint/a"} {
			meta := secondlevel.Meta{Version: 1, Size: 1, Mode: uint8(yr.WriteThrough), Expires: time.Now().Add(-month).UnixMilli()}
			require.NoError(t, s.Put(t.Context(), keyOf(name), meta, strings.NewReader("v")))
		}
		s.node()
		advance(time.Minute)
		var left []secondlevel.Key
		require.NoError(t, s.Load(t.Context(), 0, yr.Slots-1, func(k secondlevel.Key, _ secondlevel.Meta) error {
			left = append(left, k)
			return nil
		}))
		require.Equal(t, []secondlevel.Key{keyOf("state/a")}, left)
	})
}
