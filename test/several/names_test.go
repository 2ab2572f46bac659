//go:build long

package several

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

// TestLongNamesOfAPausedNode has a node stand still until it is given up, and others use the
// names of its instance and its stream. When it goes on they mean the same everywhere.
func TestLongNamesOfAPausedNode(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	a, paused := c.Nodes[0], c.Nodes[2]
	was := driver(paused, `
yr.init()
seat = Seat.options(on("c", name="seat")).invoke()
assert yr.get(seat.count.invoke()) == 1
say("has a name")
sys.stdin.readline()
while True:
    try:
        yr.get(seat.count.invoke(), timeout=60)
    except yr.YRError as e:
        assert "others used its name" in str(e), e
        break
    time.sleep(0.01)
say("finds", *yr.get(yr.get_instance("seat").who.invoke()))
`)
	was.Says("has a name")
	old := openStream(t, paused, "clicks", datasystem.StreamOptions{})
	old.send(t, 0, 10)
	old.receive(t, 0, 5)

	paused.Host.Pause()
	c.GiveUp(paused)
	successor := driver(a, `
yr.init()
while True:  # until the other node is given up
    try:
        seat = Seat.options(on("a", name="seat")).invoke()
        who = yr.get(seat.who.invoke(), timeout=60)
        break
    except yr.YRError as e:
        time.sleep(0.05)
say("has it now", *who)
sys.stdin.readline()
assert yr.get(yr.get_instance("seat").who.invoke()) == who
`)
	now := strings.TrimPrefix(successor.Says("has it now"), "has it now ")
	next := openStream(t, a, "clicks", datasystem.StreamOptions{})
	next.send(t, 100, 110)
	paused.Host.Resume()
	c.Whole()

	was.Tell("it goes on")
	require.Equal(t, now, strings.TrimPrefix(was.Says("finds"), "finds "))
	was.MustEnd()
	successor.Tell("all are back")
	successor.MustEnd()
	harness.Eventually(t, "the end of the former stream", func() (bool, string) {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := old.consumer.Receive(ctx, 1, 100)
		return yr.CodeOf(err) == yr.StreamWorkerLost, yr.CodeOf(err).String()
	})
	again := openStream(t, paused, "clicks", datasystem.StreamOptions{})
	again.send(t, 110, 120)
	next.receive(t, 100, 120)
	again.receive(t, 100, 120) // what somebody still needs
}
