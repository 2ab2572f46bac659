package agent

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestATenantIsRememberedForOnePeriodAfterTheEnd(t *testing.T) {
	worker := yr.ID{1}
	used := map[yr.Prefix]bool{worker.Prefix(): true}
	p := &prefixes{inUse: func() map[yr.Prefix]bool { return used }}
	p.load(t.TempDir())
	p.Record(worker.Prefix(), "a")
	l := &tenantLauncher{recent: map[string]launchedWorker{"w": {id: worker, tenant: "a"}}}
	for period, row := range []struct{ ended, known bool }{{false, true}, {false, true}, {true, true}, {true, false}} {
		used[worker.Prefix()] = !row.ended
		p.forgetEnded()
		l.forgetEnded(func(yr.ID) bool { return row.ended })
		_, known := p.tenants.Load(worker.Prefix())
		require.Equal(t, row.known, known, "the session in period %d", period)
		require.Equal(t, row.known, l.tenantOf("w") == "a", "the worker in period %d", period)
	}
}
