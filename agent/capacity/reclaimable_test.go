package capacity_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/capacity"
	"yr/scheduler/fair"
)

// busyHolder always runs a call, and counts the questions of the ledger.
type busyHolder struct {
	capacity.Holder
	questions *int
}

func (h busyHolder) Tasks() int {
	*h.questions++
	return 1
}

func (h busyHolder) IdleSince() (time.Time, bool) { return time.Time{}, h.Tasks() == 0 }
func (h busyHolder) MayYield() bool               { return h.Tasks() > 0 }

func TestProgramsThatHaveTheirShareWaitWithoutExaminingBusyWorkers(t *testing.T) {
	n := newNode(t, 64, nil)
	a, b := n.pool(fair.Owner{Account: "a"}, 1, 1, 1000), n.pool(fair.Owner{Account: "b"}, 1, 1, 1000)
	n.run(1)
	require.Equal(t, []int{32, 32}, []int{a.size, b.size})
	questions := 0
	for _, w := range n.workers {
		w.Holder = busyHolder{w, &questions}
	}
	n.run(1)
	questions, n.attempts = 0, 0
	for range 10 {
		n.now = n.now.Add(time.Second)
		n.loop.Do(func() { n.Tick() })
	}
	require.Positive(t, n.attempts)
	require.Zero(t, questions)
}
