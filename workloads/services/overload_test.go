package services_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/test/inprocess/servicetest"
	"yr/workloads/services"
)

func withOneSlot(change func(*yr.Service)) yr.Service {
	s := oneSlot
	change(&s)
	return s
}

func longLived(r *services.Request) { r.LongLived = true }

func retryAfter(t *testing.T, err error) time.Duration {
	failure, ok := errors.AsType[*services.Failure](err)
	require.True(t, ok, err)
	return failure.RetryAfter
}

func TestARequestWaitsForASlowOneUpToTheTimeout(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(withOneSlot(func(s *yr.Service) { s.Timeout = 100 }))
		f.send("80s 1")
		second, third, asynchronous := f.send("80s 2"), f.send("third"), f.send("patient", async)
		require.NoError(t, second().err)
		require.ErrorIs(t, third().err, services.AtMaxInstances)
		requireAbout(t, 100*time.Second, third().took)
		require.NoError(t, asynchronous().err)
		require.Equal(t, []string{"80s 1", "80s 2", "patient"}, f.events())
	})
}

func TestAQueueThatCannotMoveIsRefusedAfterTenSecondsAtMaxInstance(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(oneSlot)
		f.send("1m", longLived)
		got := f.send("waiting")()
		require.ErrorIs(t, got.err, services.AtMaxInstances)
		require.ErrorContains(t, got.err, "maxInstance is 1")
		requireAbout(t, 10*time.Second, got.took)
	})
}

func TestAQueueThatCannotMoveWaitsTwentySecondsForCapacityInTheCluster(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		function := f.cluster.Function(name, yr.Service{Concurrency: 1}, servicetest.Code{Handler: f.handle})
		function.CPU = inprocess.MilliCPU
		f.Store(function)
		running, waiting := f.send("30s", longLived), f.send("waiting")
		require.ErrorIs(t, waiting().err, services.QueueTimeout)
		requireAbout(t, 20*time.Second, waiting().took)
		require.NoError(t, running().err)
	})
}

func TestAServiceSetsTheTimeAndTheLengthOfItsQueue(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(withOneSlot(func(s *yr.Service) { s.QueueTimeout, s.QueueLength = 3, 1 }))
		f.send("1m")
		waiting, refused := f.send("waiting"), f.send("refused")
		require.ErrorIs(t, refused().err, services.QueueFull)
		require.Zero(t, refused().took)
		require.Equal(t, time.Second, retryAfter(t, refused().err))
		require.ErrorIs(t, waiting().err, services.AtMaxInstances)
		requireAbout(t, 3*time.Second, waiting().took)
	})
}

func TestARequestThatCannotStartInTimeIsRefusedAtOnce(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(withOneSlot(func(s *yr.Service) { s.QueueTimeout = 35 }))
		f.call("10s")
		for range 5 {
			f.send("10s")
		}
		got := f.send("refused")()
		require.ErrorIs(t, got.err, services.AtMaxInstances)
		require.Zero(t, got.took)
		requireAbout(t, 10*time.Second, retryAfter(t, got.err))
	})
}
