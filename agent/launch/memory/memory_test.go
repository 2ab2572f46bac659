package memory

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhoEnds(t *testing.T) {
	short, enough := Node{Free: 9, Floor: 10}, Node{Free: 10, Floor: 10}
	large, doubled, furthest := Worker{1, 9000, 9000}, Worker{2, 300, 100}, Worker{3, 1300, 1000}
	for name, row := range map[string]struct {
		node    Node
		workers []Worker
		ends    int
	}{
		"the furthest over, not the largest":     {short, []Worker{large, furthest, doubled}, 3},
		"nobody while there is enough":           {enough, []Worker{furthest}, 0},
		"nobody who keeps to the reservation":    {short, []Worker{large}, 0},
		"nobody whose reservation is not known":  {short, []Worker{{4, 5000, 0}}, 0},
		"nobody where the kernel does not speak": {Node{}, []Worker{furthest}, 0},
	} {
		chosen, ok := Choose(row.node, row.workers)
		require.Equal(t, []any{row.ends, row.ends != 0}, []any{chosen.PID, ok}, name)
	}
}

func TestAFullerNodeIsLookedAtSooner(t *testing.T) {
	for free, want := range map[uint64]time.Duration{1 << 63: latest, 2 << 30: 250 * time.Millisecond, 0: soonest} {
		require.Equal(t, want, new(Pace).Next(Node{Free: free, Floor: 1 << 30}))
	}
}

func TestAFullNodeIsLeftAloneUntilItsMemoryFalls(t *testing.T) {
	var p Pace
	for range calmAfter / soonest {
		p.Next(Node{Free: 20 * MB})
	}
	require.Equal(t, calmPause, p.Next(Node{Free: 20 * MB}))
	require.Equal(t, soonest, p.Next(Node{Free: 18 * MB}))
}
