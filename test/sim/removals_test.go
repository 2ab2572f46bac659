package sim

// Nodes that return after the cluster has forgotten the removal of a tenant.

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/gateway/httpapi"
	"yr/pkg/tenants"
	"yr/pkg/tokens"
)

func TestOnlyANodeThatHasMissedAForgottenRemovalIsRefused(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		early, late := l.all()[1], l.all()[2]
		send := func(method, path string, body any) {
			require.NoError(t, l.outside.request(t.Context(), l.founder, method, path, body, nil))
		}
		send(http.MethodPost, "/yr/v1/tokens", tokens.Request{Tenant: "shop", Role: tokens.Developer})
		early.stop()
		time.Sleep(10 * time.Second)
		send(http.MethodDelete, httpapi.TenantsPath+"/shop", nil)
		time.Sleep(10 * time.Second)
		late.stop()
		l.skip(tenants.RemovalRetention + day)
		time.Sleep(2 * renewalTime)

		early.restart()
		late.restart()
		time.Sleep(10 * time.Second)
		require.True(t, late.current().run.open.Load(), "the node that has applied the removal")
		require.False(t, early.current().run.open.Load(), "the node that has missed it")
		require.ErrorContains(t, *early.lastExit.Load(), "the cluster has forgotten its name")

		early.powerOffAndWait()
		require.NoError(t, os.Remove(filepath.Join(early.dataDir(), "tenant-removals")))
		early.restart()
		l.awaitHealthy()
	})
}
