package several

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/datasystem"
	"yr/test/harness"
	"yr/test/harness/fault"
)

// TestAPausedNodeTakesNothingBack has a node stand still, as a virtual machine that is moved,
// while keys are changed through another one: shortly, and for so long that it is given up.
// With YR_LONG it does so 30 times more, for up to 20 s.
func TestAPausedNodeTakesNothingBack(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	a, b, paused := keysOf(t, c.Nodes[0]), keysOf(t, c.Nodes[1]), keysOf(t, c.Nodes[2])
	count := startCounters(t, a, paused) // whoever reads there sees nothing old when it goes on
	times := []time.Duration{2 * time.Second, 7 * time.Second, 7 * time.Second}
	if harness.Soak() {
		seed := fault.Seed()
		t.Logf("%s=%d", fault.SeedVariable, seed)
		random := rand.New(rand.NewPCG(seed, 0))
		for range 30 {
			times = append(times, time.Duration(500+random.IntN(19_500))*time.Millisecond)
		}
	}
	for round, still := range times {
		const keys, large = 240, 8
		name := func(i int) string { return fmt.Sprintf("key-%d-%d", round, i) }
		for i := range keys {
			value := []byte("old")
			if i < large {
				value = largeValue(0)
			}
			require.NoError(t, b.Set(t.Context(), name(i), value))
		}
		c.Nodes[2].Host.Pause()
		goesOn := make(chan struct{})
		time.AfterFunc(still, func() { defer close(goesOn); c.Nodes[2].Host.Resume() })
		want := make([][]byte, keys) // nil: deleted
		answered := make([]bool, keys)
		var changing sync.WaitGroup
		for i := range keys {
			changing.Go(func() {
				if i%3 == 2 {
					answered[i] = a.Delete(t.Context(), name(i)) == nil
					return
				}
				if want[i] = []byte("new"); i < large {
					want[i] = largeValue(i + 1)
				}
				answered[i] = a.Set(t.Context(), name(i), want[i]) == nil
			})
		}
		changing.Wait()
		<-goesOn
		c.Whole()
		count.goesOn()
		for at, client := range []*datasystem.Client{a, b, paused} {
			for i := range keys {
				got, err := client.Get(t.Context(), name(i))
				if err != nil {
					require.True(t, isAbsent(err), "client %d, %s: %v", at, name(i), err)
				}
				if answered[i] && !bytes.Equal(got, want[i]) {
					t.Errorf("round %d, client %d: %s is %.20q, though it was changed to %.20q", round, at, name(i), got, want[i])
				}
			}
		}
	}
	count.stop()
}
