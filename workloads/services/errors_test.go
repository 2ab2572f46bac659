package services_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/workloads/services"
)

func TestAStopIsNotBlamedOnTheCaller(t *testing.T) {
	node, stop := context.WithCancelCause(t.Context())
	abandoned, hangUp := context.WithCancel(node)
	hangUp()
	stop(services.ErrShutdown)
	require.ErrorIs(t, services.Canceled(abandoned, true), services.CallerGone)
	require.ErrorIs(t, services.Canceled(node, false), services.Stopping)
	require.ErrorIs(t, services.Canceled(node, true), services.Lost)
}
