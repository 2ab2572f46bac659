package test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

// soakTime is how long the mixed load lasts: `make soak-ds` sets YR_SOAK_SECONDS.
func soakTime() time.Duration {
	if seconds, err := strconv.Atoi(os.Getenv("YR_SOAK_SECONDS")); err == nil {
		return time.Duration(seconds) * time.Second
	}
	return 4 * time.Second
}

// Programs that write, read, delete and stream at random, and come and go, leave the
// daemon as it was: its own memory does not grow, and all shared memory comes back.
func TestMixedLoadOfTheDataSystemLeavesNothing(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, "-s", "values.shared_memory_num=1024")
	first := soakKeys(t, c, time.Second) // what is made once and kept: tables, warm segments
	before := c.Settled()
	resident := ownMemory(t, c)
	second := soakKeys(t, c, soakTime())
	t.Logf("%d and %d operations; the daemon's own memory is %d MiB, was %d", first, second, ownMemory(t, c)>>20, resident>>20)
	c.MustReturnTo(before)
	harness.Eventually(t, "all shared memory but that of the table of keys is given back", func() (bool, string) {
		now, err := c.Footprint()
		return err == nil && now["store_leased_bytes"] <= max(before["store_leased_bytes"], now["keys_table_bytes"]), fmt.Sprint(now, err)
	})
	harness.Eventually(t, "the daemon's own memory is flat", func() (bool, string) {
		api := c.API()
		defer api.Close()
		_, err := api.GC(t.Context())
		require.NoError(t, err)
		now := ownMemory(t, c)
		return now < resident+resident/4+(16<<20), fmt.Sprintf("%d MiB, was %d", now>>20, resident>>20)
	})
}

// soakKeys runs the load and deletes what it wrote. It returns how much was done.
func soakKeys(t *testing.T, c *harness.Cluster, d time.Duration) (operations int) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), d)
	defer stop()
	g, ctx := errgroup.WithContext(ctx)
	done := make([]int, 4)
	for worker := range done {
		random := rand.New(rand.NewPCG(uint64(worker), 1))
		g.Go(func() error {
			for ctx.Err() == nil { // each life of a program
				n, err := useKeys(t.Context(), ctx, c, random, byte(worker)) //nolint:gosec // below 4
				if err != nil {
					return err
				}
				done[worker] += n
			}
			return nil
		})
	}
	g.Go(func() error { return useStream(t.Context(), ctx, c) })
	require.NoError(t, g.Wait())
	for _, n := range done {
		operations += n
	}
	require.Zero(t, c.Yr("ds", "del", "--prefix", "soak-").Code)
	return operations
}

// useKeys is a program that does some thousand things and ends. What it has begun it
// finishes, also when the time is over.
func useKeys(ctx, until context.Context, c *harness.Cluster, random *rand.Rand, worker byte) (n int, err error) {
	client, err := datasystem.Dial(ctx, datasystem.Options{Socket: c.Session.Socket})
	if err != nil {
		return 0, err
	}
	defer func() { _ = client.Close() }()
	value := bytes.Repeat([]byte{worker}, 2<<20)
	var held datasystem.Views
	defer func() { held.Release() }()
	for ; n < 3000 && until.Err() == nil; n++ {
		key := fmt.Sprint("soak-", worker, "-", random.IntN(100))
		size := 1 + random.IntN(1<<random.IntN(22))
		switch random.IntN(8) {
		case 0:
			err = client.Delete(ctx, key)
		case 1:
			err = client.Set(ctx, key, value[:size], datasystem.TTL(time.Second))
		case 2, 3:
			err = client.Set(ctx, key, value[:size])
		case 4:
			var b *datasystem.Buffer
			if b, err = client.Create(ctx, key, size); err == nil {
				copy(b.Bytes(), value)
				err = b.Publish(ctx)
			}
		case 5:
			held.Release()
			held, err = client.GetMany(ctx, []string{key, "soak-0-1", "soak-1-1"})
		default:
			var got []byte
			if got, err = client.Get(ctx, key); err == nil && got[len(got)-1] != worker {
				return n, fmt.Errorf("%s has somebody else's value", key)
			}
		}
		if err != nil && !errors.Is(err, datasystem.ErrNotFound) {
			return n, fmt.Errorf("%s: %w", key, err)
		}
	}
	return n, nil
}

// useStream sends elements to itself.
func useStream(ctx, until context.Context, c *harness.Cluster) error {
	client, err := datasystem.Dial(ctx, datasystem.Options{Socket: c.Session.Socket})
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	for until.Err() == nil {
		consumer, err := client.Consumer(ctx, "soak", "reader")
		if err != nil {
			return err
		}
		producer, err := client.Producer(ctx, "soak", datasystem.StreamOptions{CleanUp: true, MaxSize: 16 << 20})
		if err != nil {
			return err
		}
		for range 2000 {
			if err := producer.Send(ctx, make([]byte, 128)); err != nil {
				return err
			}
		}
		if err := producer.Flush(ctx); err != nil {
			return err
		}
		for got := 0; got < 2000; {
			elements, err := consumer.Receive(ctx, 1, 1000)
			if err != nil {
				return err
			}
			got += len(elements)
			if err := consumer.Ack(elements[len(elements)-1].ID); err != nil {
				return err
			}
		}
		if err := errors.Join(producer.Close(), consumer.Close()); err != nil {
			return err
		}
	}
	return nil
}

var anonymous = regexp.MustCompile(`RssAnon:\s+(\d+) kB`)

// ownMemory is what the daemon uses besides shared memory, in bytes.
func ownMemory(t *testing.T, c *harness.Cluster) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.Child()))
	require.NoError(t, err)
	kib, err := strconv.Atoi(string(anonymous.FindSubmatch(status)[1]))
	require.NoError(t, err)
	return kib << 10
}
