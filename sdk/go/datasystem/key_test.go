package datasystem_test

import (
	"bytes"
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

func connect(t testing.TB, c *harness.Cluster, tenant string) *datasystem.Client {
	t.Helper()
	client, err := datasystem.Dial(t.Context(), datasystem.Options{Socket: c.Session.Socket, Tenant: tenant})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// sizes are inline, at the border, in a shared slab and in one of its own.
var sizes = []int{1, 4096, 4097, 300_000, 17 << 20}

func value(size int, letter byte) []byte { return bytes.Repeat([]byte{letter}, size) }

func TestKeys(t *testing.T) {
	cluster := harness.Start(t)
	c := connect(t, cluster, "")
	ctx := t.Context()

	t.Run("what is set is read, by everybody of the tenant", func(t *testing.T) {
		other, stranger := connect(t, cluster, ""), connect(t, cluster, "somebody")
		for _, size := range sizes {
			for letter := byte('a'); letter < 'd'; letter++ {
				key := fmt.Sprint("size-", size)
				require.NoError(t, c.Set(ctx, key, value(size, letter)))
				for _, reader := range []*datasystem.Client{c, other} {
					got, err := reader.Get(ctx, key)
					require.NoError(t, err)
					require.True(t, bytes.Equal(value(size, letter), got), "%d bytes of %c", size, letter)
				}
				_, err := stranger.Get(ctx, key)
				require.ErrorIs(t, err, datasystem.ErrNotFound)
			}
		}
	})

	t.Run("large values of one batch are each their own, in new pages and in used ones", func(t *testing.T) {
		writer := connect(t, cluster, "")
		for round := range byte(3) {
			var pairs []datasystem.Pair
			var keys []string
			for i := range byte(40) {
				keys = append(keys, fmt.Sprint("large-", i))
				pairs = append(pairs, datasystem.Pair{Key: keys[i], Value: value(1+int(i%8)*150_001, 1+40*round+i)})
			}
			require.NoError(t, writer.SetMany(ctx, pairs))
			for _, pair := range pairs {
				got, err := c.Get(ctx, pair.Key)
				require.NoError(t, err)
				require.True(t, bytes.Equal(pair.Value, got), "%s in round %d", pair.Key, round)
			}
			require.NoError(t, writer.Delete(ctx, keys...))
		}
	})

	t.Run("a view stays as it was", func(t *testing.T) {
		require.NoError(t, c.Set(ctx, "seen", value(100_000, 'x')))
		v, err := c.View(ctx, "seen")
		require.NoError(t, err)
		for range 20 {
			require.NoError(t, c.Set(ctx, "seen", value(100_000, 'y')))
		}
		require.NoError(t, c.Delete(ctx, "seen"))
		require.Equal(t, value(100_000, 'x'), v.Bytes())
		v.Release()
		v.Release()
		require.Nil(t, v.Bytes())
	})

	t.Run("a batch has its values in order, and errors where there are none", func(t *testing.T) {
		pairs := make([]datasystem.Pair, 25_000)
		keys := make([]string, len(pairs))
		for i := range pairs {
			keys[i] = fmt.Sprint("batch-", i)
			pairs[i] = datasystem.Pair{Key: keys[i], Value: fmt.Append(nil, i)}
		}
		pairs[7].Value = value(50_000, '7')
		require.NoError(t, c.SetMany(ctx, pairs))
		require.NoError(t, c.Delete(ctx, keys[3], "never-there"))
		got, err := c.GetMany(ctx, keys)
		require.NoError(t, err)
		defer got.Release()
		for i := range got {
			if i == 3 {
				require.ErrorIs(t, got[i].Err, datasystem.ErrNotFound)
				continue
			}
			require.Equal(t, pairs[i].Value, got[i].Bytes())
		}
		there, err := c.Exist(ctx, keys[2:5]...)
		require.NoError(t, err)
		require.Equal(t, []bool{true, false, true}, there)
		bytes, err := c.Sizes(ctx, keys[3], keys[7])
		require.NoError(t, err)
		require.Equal(t, []uint64{0, 50_000}, bytes)
		require.NoError(t, c.Delete(ctx, keys...))
	})

	t.Run("a read waits for a key if it is told to", func(t *testing.T) {
		began := time.Now()
		_, err := c.Get(ctx, "later", datasystem.Wait(50*time.Millisecond))
		require.ErrorIs(t, err, datasystem.ErrNotFound)
		require.GreaterOrEqual(t, time.Since(began), 49*time.Millisecond) // the node is told whole milliseconds
		got := make(chan []byte)
		go func() {
			v, _ := c.Get(ctx, "later", datasystem.Wait(time.Minute))
			got <- v
		}()
		require.NoError(t, c.Set(ctx, "later", []byte("now")))
		require.Equal(t, []byte("now"), <-got)
	})

	t.Run("a part of a value", func(t *testing.T) {
		for _, size := range sizes[1:] {
			text := append(value(size-3, '.'), "end"...)
			require.NoError(t, c.Set(ctx, "part", text))
			got, err := c.Get(ctx, "part", datasystem.Part(uint64(size-4), 3)) //nolint:gosec // sizes are positive
			require.NoError(t, err)
			require.Equal(t, ".en", string(got))
			got, err = c.Get(ctx, "part", datasystem.Part(uint64(size-2), 0)) //nolint:gosec // sizes are positive
			require.NoError(t, err)
			require.Equal(t, "nd", string(got))
		}
	})

	t.Run("options of a write", func(t *testing.T) {
		require.NoError(t, c.Set(ctx, "once", []byte("1"), datasystem.IfAbsent()))
		require.ErrorIs(t, c.Set(ctx, "once", []byte("2"), datasystem.IfAbsent()), datasystem.ErrExists)
		err := c.SetMany(ctx, []datasystem.Pair{{Key: "once", Value: []byte("3")}, {Key: "twice", Value: []byte("3")}}, datasystem.IfAbsent())
		var failed datasystem.Failures
		require.ErrorAs(t, err, &failed)
		require.Len(t, failed, 1)
		require.Equal(t, "once", failed[0].Key)
		require.ErrorIs(t, err, datasystem.ErrExists)

		require.NoError(t, c.Set(ctx, "short", []byte("1"), datasystem.TTL(time.Second)))
		require.NoError(t, c.Set(ctx, "long", []byte("1")))
		require.NoError(t, c.Expire(ctx, time.Second, "long"))
		harness.Eventually(t, "the end of keys that expire", func() (bool, string) {
			there, err := c.Exist(ctx, "short", "long")
			require.NoError(t, err)
			return !there[0] && !there[1], fmt.Sprint(there)
		})
		require.NoError(t, c.Set(ctx, "final", []byte("1"), datasystem.Seal()))
		require.Error(t, c.Set(ctx, "final", []byte("2")))
	})

	t.Run("a value that is made in place", func(t *testing.T) {
		for _, size := range sizes {
			b, err := c.Create(ctx, "made", size)
			require.NoError(t, err)
			require.Len(t, b.Bytes(), size)
			copy(b.Bytes(), value(size, 'm'))
			require.NoError(t, b.Publish(ctx))
			b.Discard()
			require.Nil(t, b.Bytes())
			require.Error(t, b.Publish(ctx))
			got, err := c.Get(ctx, "made")
			require.NoError(t, err)
			require.Equal(t, value(size, 'm'), got)
		}
	})

	t.Run("lists and what is known", func(t *testing.T) {
		for i := range 2500 {
			require.NoError(t, c.Set(ctx, fmt.Sprint("listed-", i), value(i+1, 'l'), datasystem.Mode(datasystem.MemoryEvict), datasystem.TTL(time.Hour)))
		}
		sizes := map[string]uint64{}
		for stat, err := range c.List(ctx, "listed-") {
			require.NoError(t, err)
			sizes[stat.Key] = stat.Size
		}
		require.Len(t, sizes, 2500)
		require.Equal(t, uint64(2500), sizes["listed-2499"])
		known, err := c.Stat(ctx, "listed-7", "absent")
		require.NoError(t, err)
		require.Equal(t, "listed-7", known[0].Key)
		require.Equal(t, uint64(8), known[0].Size)
		require.Equal(t, datasystem.MemoryEvict, known[0].Mode)
		require.WithinDuration(t, time.Now().Add(time.Hour), known[0].Expires, time.Minute)
		require.NotEmpty(t, known[0].Home)
		require.Zero(t, known[1].Version)
	})

	t.Run("what is no key", func(t *testing.T) {
		require.Error(t, c.Set(ctx, "", []byte("1")))
		require.Error(t, c.Set(ctx, "white space", []byte("1")))
	})

	t.Run("a key lives as long as somebody refers to it", func(t *testing.T) {
		other := connect(t, cluster, "")
		require.NoError(t, c.Refer(ctx, "shared"))
		require.NoError(t, other.Refer(ctx, "shared"))
		require.NoError(t, c.Set(ctx, "shared", []byte("1")))
		n, err := c.References(ctx, "shared")
		require.NoError(t, err)
		require.Equal(t, []uint64{2}, n)
		require.NoError(t, c.Unrefer(ctx, "shared"))
		require.NoError(t, other.Close())
		harness.Eventually(t, "the end of a key", func() (bool, string) {
			there, err := c.Exist(ctx, "shared")
			return err == nil && !there[0], fmt.Sprint(there, err)
		})
	})
}

func TestKeysOutliveTheDaemon(t *testing.T) {
	cluster := harness.Start(t)
	c := connect(t, cluster, "")
	ctx := t.Context()
	for _, size := range sizes {
		require.NoError(t, c.Set(ctx, fmt.Sprint(size), value(size, 'a')))
	}
	seen, err := c.View(ctx, fmt.Sprint(sizes[3]))
	require.NoError(t, err)

	stop, done := context.WithCancel(ctx)
	errs := make(chan error)
	go func() { // writes all the while
		for n := 0; ; n++ {
			if err := c.Set(ctx, "busy", value(1+n%10_000, 'b')); err != nil || stop.Err() != nil {
				errs <- err
				return
			}
		}
	}()
	child := cluster.Child()
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
	cluster.Restarted(child)
	for _, size := range sizes {
		got, err := c.Get(ctx, fmt.Sprint(size))
		require.NoError(t, err)
		require.Equal(t, value(size, 'a'), got)
	}
	require.Equal(t, value(sizes[3], 'a'), seen.Bytes())
	seen.Release()
	done()
	require.NoError(t, <-errs)
	require.NoError(t, c.Delete(ctx, fmt.Sprint(sizes[3])))
}

// Batches of small values are what a cache does all day.
func BenchmarkBatch(b *testing.B) {
	cluster := harness.Start(b)
	c := connect(b, cluster, "")
	for _, size := range []int{64, 4096, 64 << 10} {
		pairs := make([]datasystem.Pair, 1000)
		keys := make([]string, len(pairs))
		for i := range pairs {
			keys[i] = fmt.Sprintf("bench-%d", i)
			pairs[i] = datasystem.Pair{Key: keys[i], Value: value(size, 'v')}
		}
		b.Run(fmt.Sprintf("set/%dB", size), func(b *testing.B) {
			b.ReportAllocs()
			for range b.N {
				require.NoError(b, c.SetMany(b.Context(), pairs))
			}
			b.ReportMetric(float64(b.N*len(pairs))/b.Elapsed().Seconds(), "keys/s")
		})
		b.Run(fmt.Sprintf("get/%dB", size), func(b *testing.B) {
			b.ReportAllocs()
			for range b.N {
				got, err := c.GetMany(b.Context(), keys)
				require.NoError(b, err)
				got.Release()
			}
			b.ReportMetric(float64(b.N*len(pairs))/b.Elapsed().Seconds(), "keys/s")
		})
	}
	b.Run("one/set", func(b *testing.B) {
		for range b.N {
			require.NoError(b, c.Set(b.Context(), "one", []byte("value")))
		}
	})
	b.Run("one/get", func(b *testing.B) {
		for range b.N {
			_, err := c.Get(b.Context(), "one")
			require.NoError(b, err)
		}
	})
}
