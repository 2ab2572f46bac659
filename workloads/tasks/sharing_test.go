package tasks

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSharedCrashesIsolateTheirCauseBeforeTheyCount(t *testing.T) {
	s := begin(Policy{WorkerConcurrency: 1000, Crashes: 1})
	for _, limit := range []int{1000, 1000, 125, 15, 1, 1} {
		require.Equal(t, Waiting, s.State)
		require.Equal(t, limit, s.WorkerLimit(&s.p))
		s.apply("hand")
		require.Equal(t, limit, s.WorkerLimit(&s.p), "the limit holds while the attempt runs")
		s.End(&s.p, Lost, LossReason("killed", limit), s.now)
	}
	require.Equal(t, Failed, s.State)
	s.apply("retry")
	require.Equal(t, 1000, s.WorkerLimit(&s.p))
}

func TestAnIgnoredTimeoutCountsInASharedWorker(t *testing.T) {
	s := begin(Policy{WorkerConcurrency: 8, Crashes: 1, Timeout: 5})
	s.apply("hand")
	s.apply("5s")
	s.End(&s.p, Lost, LossReason("killed", 8), s.now)
	require.Equal(t, TimedOut, s.State)
}
