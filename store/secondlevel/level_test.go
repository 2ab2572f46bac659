package secondlevel

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// place is storage that outlives nodes; each level that it opens is a node's.
type place struct {
	open func(t testing.TB) Level
	// flip changes a bit in what is kept of a key.
	flip func(t testing.TB, k Key)
}

var places = map[string]func(t testing.TB) place{
	"records": func(t testing.TB) place {
		return recordsPlace(t, func() Level { return nil })
	},
	"records and directory": func(t testing.TB) place {
		dir := t.TempDir()
		return recordsPlace(t, func() Level {
			l, err := directoryLevel(dir)
			require.NoError(t, err)
			return l
		})
	},
	"directory": func(t testing.TB) place {
		dir := t.TempDir()
		return place{
			open: func(t testing.TB) Level {
				l, err := directoryLevel(dir)
				require.NoError(t, err)
				return l
			},
			flip: func(t testing.TB, k Key) {
				files, err := filepath.Glob(filepath.Join(dir, "datasystem", slotName(k.Slot), fold(k.Name), "*"))
				require.NoError(t, err)
				require.Len(t, files, 1)
				b, err := os.ReadFile(files[0])
				require.NoError(t, err)
				b[rand.IntN(len(b))] ^= 4
				require.NoError(t, os.WriteFile(files[0], b, 0o600))
			},
		}
	},
	"bucket": func(t testing.TB) place {
		server := newS3(t)
		return place{
			open: func(t testing.TB) Level { return openBucket(t, server) },
			flip: func(t testing.TB, k Key) {
				server.mu.Lock()
				defer server.mu.Unlock()
				for path, b := range server.objects {
					if strings.Contains(path, "/"+fold(k.Name)+"/") {
						b[rand.IntN(len(b))] ^= 4
					}
				}
			},
		}
	},
}

func recordsPlace(t testing.TB, large func() Level) place {
	store := engine.NewMemory()
	require.NoError(t, store.Open(context.Background()))
	t.Cleanup(func() { require.NoError(t, store.Close(context.Background())) })
	return place{
		open: func(testing.TB) Level { return newRecords(store, large()) },
		flip: func(t testing.TB, k Key) {
			path := headsPrefix + k.path()
			r, ok, err := store.Get(t.Context(), path)
			require.NoError(t, err)
			require.True(t, ok)
			r.Value[rand.IntN(len(r.Value))] ^= 4
			_, err = durable.Put(t.Context(), store, path, r.Value)
			require.NoError(t, err)
		},
	}
}

func directoryLevel(dir string) (Level, error) {
	return newVersions(share(dir).shelf(firstArea)), os.MkdirAll(filepath.Join(dir, firstArea), 0o700)
}

func openBucket(t testing.TB, server *s3) Level {
	l, err := bucketLevel(t, bucketOptions(server))
	require.NoError(t, err)
	return l
}

// everywhere runs a test on each place, with a node's level.
func everywhere(t *testing.T, test func(t *testing.T, p place, l Level)) {
	for name, make := range places {
		t.Run(name, func(t *testing.T) {
			p := make(t)
			l := p.open(t)
			defer func() { require.NoError(t, l.Close(context.Background())) }()
			test(t, p, l)
		})
	}
}

func key(name string) Key { return Key{yr.SlotOf("", []byte(name)), name} }

func put(t testing.TB, l Level, k Key, version uint64, value string) {
	t.Helper()
	require.NoError(t, l.Put(t.Context(), k, Meta{Version: version, Size: uint64(len(value))}, strings.NewReader(value)))
}

func get(t testing.TB, l Level, k Key, version uint64) (string, Meta, error) {
	t.Helper()
	var b []byte
	m, err := l.Get(t.Context(), k, version, func(size uint64) ([]byte, error) {
		require.Nil(t, b, "room is asked for once")
		b = make([]byte, size)
		return b, nil
	})
	return string(b), m, err
}

func reads(t testing.TB, l Level, k Key, version uint64, want string) {
	t.Helper()
	got, m, err := get(t, l, k, version)
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.GreaterOrEqual(t, m.Version, version)
}

func lacks(t testing.TB, l Level, k Key, version uint64) {
	t.Helper()
	_, _, err := get(t, l, k, version)
	require.Equal(t, yr.ObjectNotFound, yr.CodeOf(err), "%v", err)
}

// found is what Load tells.
func found(t testing.TB, l Level, slot yr.Slot) (map[string]Meta, error) {
	all := map[string]Meta{}
	err := l.Load(t.Context(), slot, slot, func(k Key, m Meta) error {
		require.NotContains(t, all, k.Name, "every key once")
		require.Equal(t, slot, k.Slot)
		all[k.Name] = m
		return nil
	})
	return all, err
}

func TestWhatIsWrittenIsThereForEveryNode(t *testing.T) {
	everywhere(t, func(t *testing.T, p place, l Level) {
		lacks(t, l, key("k"), 0)
		for i, size := range []int{0, 1, withHead, withHead + 1, 100_000, RecordsMost, RecordsMost + 1, 3 << 20} {
			k := Key{yr.Slot(i % 2), fmt.Sprintf("tenant$%d/%s", i, strings.Repeat("x", i*200))}
			value := strings.Repeat("0123456789", size/10+1)[:size]
			want := Meta{Version: uint64(i) + 1, Expires: -5, Mode: 1, Consistency: 1, Flags: 7, Size: uint64(size), Extra: bytes.Repeat([]byte("e"), i*2000)} //nolint:gosec // small
			require.NoError(t, l.Put(t.Context(), k, want, strings.NewReader(value)))
			other := p.open(t)
			got, m, err := get(t, other, k, want.Version)
			require.NoError(t, err)
			require.Equal(t, want.Extra, append([]byte{}, m.Extra...))
			require.True(t, value == got)
			m.Extra, want.Extra = nil, nil
			require.Equal(t, want, m)
			all, err := found(t, other, k.Slot)
			require.NoError(t, err)
			require.Len(t, all, i/2+1)
			require.Equal(t, uint64(size), all[k.Name].Size) //nolint:gosec // small
			require.NoError(t, other.Close(t.Context()))
		}
	})
}

func TestALaterVersionWins(t *testing.T) {
	everywhere(t, func(t *testing.T, p place, l Level) {
		k, late := key("k"), p.open(t) // of a node that is home no more
		put(t, late, k, 3, strings.Repeat("three", 10_000))
		put(t, l, k, 7, "seven")
		put(t, late, k, 5, "five")
		put(t, late, k, 4, strings.Repeat("four", 10_000))
		for _, version := range []uint64{0, 7} {
			reads(t, l, k, version, "seven")
			reads(t, late, k, version, "seven")
		}
		reads(t, p.open(t), k, 6, "seven")
		lacks(t, l, k, 8)
		require.NoError(t, late.Delete(t.Context(), k, 6))
		reads(t, l, k, 0, "seven")
		require.NoError(t, late.Close(t.Context()))
		all, err := found(t, l, k.Slot)
		require.NoError(t, err)
		require.Equal(t, map[string]Meta{"k": {Version: 7, Size: 5, Extra: all["k"].Extra}}, all)
		require.NoError(t, l.Delete(t.Context(), k, 7))
		require.NoError(t, l.Delete(t.Context(), k, math.MaxUint64), "again")
		lacks(t, l, k, 0)
		put(t, l, k, 8, "eight")
		reads(t, late, k, 0, "eight")
	})
}

func TestAnExpiryCanBeChanged(t *testing.T) {
	everywhere(t, func(t *testing.T, _ place, l Level) {
		for _, size := range []int{10, 50_000} {
			k, value := key(fmt.Sprint(size)), strings.Repeat("v", size)
			put(t, l, k, 2, value)
			require.NoError(t, l.Expire(t.Context(), k, 2, 12345))
			got, m, err := get(t, l, k, 2)
			require.NoError(t, err)
			require.EqualValues(t, 12345, m.Expires)
			require.Equal(t, value, got)
			require.NoError(t, l.Expire(t.Context(), k, 1, 9), "of a version that is no more")
			_, m, _ = get(t, l, k, 2)
			require.EqualValues(t, 12345, m.Expires)
			require.Equal(t, yr.ObjectNotFound, yr.CodeOf(l.Expire(t.Context(), k, 3, 9)))
		}
	})
}

func TestAFlippedBitIsFoundAndHarmsNothingElse(t *testing.T) {
	everywhere(t, func(t *testing.T, p place, l Level) {
		for version := uint64(1); version < 40; version += 2 {
			good, bad := Key{1, "good"}, Key{1, "bad"}
			put(t, l, good, version, "good value")
			put(t, l, bad, version, strings.Repeat("bad value", 10))
			p.flip(t, bad)
			value, m, err := get(t, l, bad, version)
			if err == nil { // it is one of those that mean nothing
				require.Equal(t, strings.Repeat("bad value", 10), value)
				require.Equal(t, version, m.Version)
				continue
			}
			require.Equal(t, yr.DiskFailed, yr.CodeOf(err), "%v", err)
			reads(t, l, good, version, "good value")
			all, err := found(t, l, 1)
			require.Contains(t, all, "good")
			if _, ok := all["bad"]; !ok {
				require.Equal(t, yr.DiskFailed, yr.CodeOf(err), "what is left out is said")
			}
			put(t, l, bad, version+1, "better")
			reads(t, l, bad, version+1, "better")
			require.NoError(t, l.Delete(t.Context(), bad, version+1))
		}
	})
}

func TestEveryKeyOfASlotIsLoaded(t *testing.T) {
	everywhere(t, func(t *testing.T, p place, l Level) {
		for i := range 40 {
			put(t, l, Key{9, fmt.Sprint(i)}, 1, "v")
			put(t, l, Key{9, fmt.Sprint(i)}, 2, "vv")
			put(t, l, Key{8, fmt.Sprint(i)}, 1, "v")
		}
		require.NoError(t, l.Close(t.Context()))
		all, err := found(t, p.open(t), 9)
		require.NoError(t, err)
		require.Len(t, all, 40)
		for name, m := range all {
			require.EqualValues(t, 2, m.Version, name)
		}
		all, err = found(t, l, 7)
		require.NoError(t, err)
		require.Empty(t, all)
		for _, r := range []struct{ first, last, want int }{{0, yr.Slots - 1, 80}, {8, 9, 80}, {9, 12, 40}, {2, 8, 40}, {10, yr.Slots - 1, 0}} {
			slots := map[yr.Slot]int{}
			require.NoError(t, l.Load(t.Context(), yr.Slot(r.first), yr.Slot(r.last), func(k Key, _ Meta) error { //nolint:gosec // slots
				slots[k.Slot]++
				return nil
			}))
			require.Equal(t, r.want, slots[8]+slots[9], "slots %d to %d", r.first, r.last)
		}
		stop := errors.New("enough")
		require.ErrorIs(t, l.Load(t.Context(), 0, 9, func(Key, Meta) error { return stop }), stop)
	})
}

// Readers and writers of one key at once: whoever reads sees whole values, and never an
// earlier one than was written before.
func TestReadersMeetWriters(t *testing.T) {
	everywhere(t, func(t *testing.T, p place, l Level) {
		k := key("k")
		value := func(version uint64) string { return strings.Repeat(fmt.Sprintf("%08d", version), int(version%3)*600+1) }
		put(t, l, k, 1, value(1))
		var wg sync.WaitGroup
		var mu sync.Mutex
		written, done := uint64(1), false
		for range 3 {
			reader := p.open(t)
			wg.Go(func() {
				for {
					mu.Lock()
					least, stop := written, done
					mu.Unlock()
					if stop {
						return
					}
					got, m, err := get(t, reader, k, 0)
					if err != nil || m.Version < least || got != value(m.Version) {
						t.Errorf("read version %d, %d bytes, after %d was written: %v", m.Version, len(got), least, err)
						return
					}
				}
			})
		}
		for version := uint64(2); version < 100; version++ {
			put(t, l, k, version, value(version))
			mu.Lock()
			written = version
			mu.Unlock()
		}
		mu.Lock()
		done = true
		mu.Unlock()
		wg.Wait()
	})
}

func TestErrorsSayWhatHappened(t *testing.T) {
	everywhere(t, func(t *testing.T, _ place, l Level) {
		full := yr.E("reserve", yr.StoreFull, "no room")
		put(t, l, key("k"), 1, "value")
		_, err := l.Get(t.Context(), key("k"), 1, func(uint64) ([]byte, error) { return nil, full })
		require.Equal(t, yr.StoreFull, yr.CodeOf(err))
		ctx, cancel := context.WithDeadline(t.Context(), time.Now().Add(-time.Second))
		defer cancel()
		err = l.Put(ctx, key("k"), Meta{Version: 2, Size: 5}, strings.NewReader("later"))
		require.Equal(t, yr.DeadlineExceeded, yr.CodeOf(err), "%v", err)
		require.Error(t, l.Put(t.Context(), key("k"), Meta{Version: 3, Size: 6}, strings.NewReader("short")))
		reads(t, l, key("k"), 0, "value")
	})
}
