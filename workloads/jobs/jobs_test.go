package jobs

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	core "yr/pkg/yr"
	"yr/workloads/ownership"
)

// Tests of the records of jobs. test/jobs_test.go runs real jobs.

func withJob(t *testing.T) (*Jobs, workItem) {
	records := engine.NewMemory()
	require.NoError(t, records.Open(t.Context()))
	t.Cleanup(func() { _ = records.Close(context.Background()) })
	js := New(Options{Member: ownership.New(ownership.Options{Records: records})})
	return js, addJob(t, js)
}

func addJob(t *testing.T, js *Jobs) workItem {
	lease, err := js.opt.Records.Grant(t.Context(), retention)
	require.NoError(t, err)
	item := workItem{ID: "one", Lease: lease, key: workItemsPrefix + "one"}
	require.NoError(t, js.create(t.Context(), core.SubmissionView{Submission: core.Submission{ID: item.ID}, State: core.SubmissionRunning}, item))
	return item
}

func TestALogHasEveryByteOnceThoughWritesAreRepeated(t *testing.T) {
	js, item := withJob(t)
	var at int64
	for _, size := range []int{1, pageBytes - 1, pageBytes, 5, 3 * pageBytes, 1} {
		text := make([]byte, size)
		rand.Read(text)
		unanswered := item
		require.NoError(t, js.appendLog(t.Context(), &unanswered, text, 0))
		require.NoError(t, js.appendLog(t.Context(), &item, text, 0))
		got, next, err := js.readLog(t.Context(), job{lease: item.Lease}, at)
		require.NoError(t, err)
		require.Equal(t, text, got)
		at = next
	}
}

func TestAnOwnerThatComesBackLateChangesNothing(t *testing.T) {
	js, item := withJob(t)
	ends := func(exitCode int) (job, error) {
		return js.update(t.Context(), item, func(v *core.SubmissionView) { finish(v, &exitCode, nil) })
	}
	for _, exitCode := range []int{1, 0} {
		j, err := ends(exitCode)
		require.NoError(t, err)
		require.Equal(t, core.SubmissionFailed, j.State)
	}
	_, err := js.Delete(t.Context(), "", item.ID)
	require.NoError(t, err)
	addJob(t, js)

	_, err = ends(0)
	require.ErrorIs(t, err, core.InstanceNotFound)
	require.False(t, js.waitWhileActive(t.Context(), item))
	require.ErrorIs(t, js.appendLog(t.Context(), &item, []byte("late"), 0), durable.ErrLeaseGone)
	var log strings.Builder
	require.NoError(t, js.Log(t.Context(), "", item.ID, false, &log))
	require.Empty(t, log.String())
}

func TestANodeLimitsItsActiveJobs(t *testing.T) {
	js, _ := withJob(t)
	js.owned.Store(MaxActive)
	_, err := js.Submit(t.Context(), core.Submission{Command: "true"})
	require.ErrorIs(t, err, core.RateLimited)
}
