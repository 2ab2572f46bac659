package route_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/route"
)

func TestTheLimitOfWorkersGrowsWithTheCores(t *testing.T) {
	require.Equal(t, 2000, route.DefaultMaxWorkers(cores(2)))
	require.Equal(t, 6144, route.DefaultMaxWorkers(cores(192)))
	require.Equal(t, 8000, route.DefaultMaxWorkers(cores(1024)))
}
