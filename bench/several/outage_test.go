package several

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/bench/figures"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

const benchKeys = 1000

func keyName(i int) string { return fmt.Sprint("key-", i%benchKeys) }

func dialKeys(b *testing.B, n *harness.Node) *datasystem.Client {
	c, err := datasystem.Dial(b.Context(), datasystem.Options{Socket: n.Session.Socket})
	require.NoError(b, err)
	b.Cleanup(func() { _ = c.Close() })
	return c
}

// rate returns the operations per second of several callers. Each key gets at least one operation.
func rate(b *testing.B, callers int, operation func(key string) error) float64 {
	var count atomic.Int64
	var running sync.WaitGroup
	began := time.Now()
	for range callers {
		running.Go(func() {
			for count.Load() < benchKeys || time.Since(began) < 500*time.Millisecond {
				assert.NoError(b, operation(keyName(int(count.Add(1)))))
			}
		})
	}
	running.Wait()
	return float64(count.Load()) / time.Since(began).Seconds()
}

// BenchmarkKeyRates writes keys on one of three nodes and reads them on another, in turns with a release.
func BenchmarkKeyRates(b *testing.B) {
	released := os.Getenv("YR_BENCH_RELEASED")
	require.NotEmpty(b, released, "make bench-outage runs it")
	var writers, readers [2]*datasystem.Client
	for side, binary := range []string{harness.Binary(b), released} {
		c := harness.NewComputer(b, 3)
		c.SetEdition("") // as the release has none
		for _, n := range c.Nodes {
			n.Binary = binary
		}
		c.StartMasters(1)
		c.Join(c.Nodes[1:])
		writers[side], readers[side] = dialKeys(b, c.Nodes[1]), dialKeys(b, c.Nodes[2])
	}
	table := figures.NewTable(os.Stdout)
	measure := func(what string, callers int, operation func(side int, key string) error) {
		var rates, ratios []float64
		for round := range figures.Rounds() + 1 {
			var both [2]float64
			for _, side := range []int{round % 2, 1 - round%2} {
				both[side] = rate(b, callers, func(key string) error { return operation(side, key) })
			}
			rates, ratios = append(rates, both[0]), append(ratios, both[0]/both[1])
		}
		table.Row(fmt.Sprintf("%s, %d at a time", what, callers), "1/s", rates[1:], ratios[1:], "now / release >= 0.95")
	}
	for _, load := range []struct{ size, callers int }{{64, 1}, {64, 32}, {16 << 10, 8}} {
		value := make([]byte, load.size)
		measure(fmt.Sprintf("set of %d B", load.size), load.callers, func(side int, key string) error {
			return writers[side].Set(b.Context(), key, value)
		})
		measure(fmt.Sprintf("get of %d B", load.size), load.callers, func(side int, key string) error {
			_, err := readers[side].Get(b.Context(), key)
			return err
		})
	}
	table.Print()
}

// BenchmarkOutage cuts nodes off for 8 s and more, and measures from the end of that until one of them has read all keys.
func BenchmarkOutage(b *testing.B) {
	c, table := harness.StartComputer(b, 1, 4), figures.NewTable(os.Stdout)
	writer := dialKeys(b, c.Nodes[0])
	for i := range benchKeys {
		require.NoError(b, writer.Set(b.Context(), keyName(i), []byte(keyName(i))))
	}
	for what, nodes := range map[string][]*harness.Node{"the only master": c.Nodes[:1], "two agents": c.Nodes[3:], "all five": c.Nodes} {
		var took []float64
		reader := dialKeys(b, nodes[len(nodes)-1])
		for round := range figures.Rounds() {
			for _, n := range nodes {
				require.NoError(b, c.Lab.Isolate(n.Host))
			}
			<-time.After(8*time.Second + time.Duration(round)*700*time.Millisecond)
			require.NoError(b, c.Lab.Heal())
			ended := time.Now()
			for i := range benchKeys {
				harness.Eventually(b, "a readable key", func() (bool, string) {
					value, err := reader.Get(b.Context(), keyName(i))
					return string(value) == keyName(i), fmt.Sprint(err)
				})
			}
			took = append(took, time.Since(ended).Seconds())
			c.Whole()
		}
		table.Row("all keys read after an outage of "+what, "s", took, nil, "<= 2 s")
	}
	table.Print()
}
