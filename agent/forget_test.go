package agent

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestATenantIsRememberedForOnePeriodAfterTheEnd(t *testing.T) {
	worker := yr.ID{1}
	l := &tenantLauncher{recent: map[string]launchedWorker{"w": {id: worker, tenant: "a"}}}
	for period, row := range []struct{ ended, known bool }{{false, true}, {false, true}, {true, true}, {true, false}} {
		l.forgetEnded(func(yr.ID) bool { return row.ended })
		require.Equal(t, row.known, l.tenantOf("w") == "a", "the worker in period %d", period)
	}
}
