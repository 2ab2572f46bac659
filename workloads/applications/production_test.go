package applications

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/workloads/appspec"
)

func TestAMistypedSecretIsRolledBack(t *testing.T) {
	withCluster(t, func(t *testing.T, _ *cluster, a *Applications) {
		req := request("one")
		req.Secrets = []string{"URL"}
		for _, value := range []string{"right", "rihgt"} {
			set := map[string]string{"URL": value, "DEBUG": "False"}
			require.NoError(t, a.ChangeSecrets(t.Context(), shop, appspec.SecretChanges{Set: set}))
			require.Contains(t, deploy(t, a, req).Warnings[0], "does not get the stored secrets DEBUG;")
		}
		running := func() string {
			_, current, err := a.store.current(t.Context(), shop)
			require.NoError(t, err)
			values, err := a.store.snapshot(t.Context(), shop.Tenant, current.Snapshot)
			require.NoError(t, err)
			return values["URL"]
		}
		out, err := a.Rollback(t.Context(), shop, 0, "")
		require.NoError(t, err)
		require.Contains(t, out.Warnings[0], "value of URL; `yr apps rollback shop --to 1 --with-secrets`")
		require.Equal(t, "rihgt", running())

		_, err = a.RollbackWithSecrets(t.Context(), shop, 1, "")
		require.NoError(t, err)
		require.Equal(t, "right", running())
		deploy(t, a, req)
		require.Equal(t, "right", running())
	})
}

func TestTheLimitsOfVariables(t *testing.T) {
	withCluster(t, func(t *testing.T, _ *cluster, a *Applications) {
		req := request("one")
		req.Options.Env = map[string]string{"A": strings.Repeat("a", 96<<10-len(`{"A":""}`))}
		for i := range 3 {
			req.Services = append(req.Services, appspec.Service{Name: fmt.Sprint("more", i)})
		}
		deploy(t, a, req)
		req.Services = append(req.Services, appspec.Service{Name: "sixth"})
		require.ErrorContains(t, checkManifest(&req.Manifest), "for all services together")
		req.Options.Env["A"] += "a"
		require.ErrorContains(t, checkManifest(&req.Manifest), "env of service web has 98305 bytes")
	})
}

func TestThreadsAboveAHundredGetAWarning(t *testing.T) {
	for _, c := range []struct {
		kind, requirement     string
		concurrency, warnings int
	}{
		{yr.InterfaceWSGI, "flask", 50, 0}, {yr.InterfaceWSGI, "flask", 51, 1}, {yr.InterfaceWSGI, "flask", 0, 1},
		{yr.InterfaceASGI, "fastapi", 51, 0}, {yr.InterfaceASGI, "psycopg2-binary", 51, 1},
	} {
		f := &yr.Function{URN: shop.urn("web").String()}
		f.Service = yr.Service{Interface: c.kind, Concurrency: c.concurrency, Instances: yr.Bounds{Max: 2}}
		m := appspec.Manifest{Pip: []string{c.requirement}}
		require.Len(t, threadWarnings(&m, []*yr.Function{f}), c.warnings, c)
	}
}

func TestASecretThatArrivesInPiecesIsRedacted(t *testing.T) {
	log := &commandLog{to: func(string) {}, secrets: map[string]string{"KEY": "swordfish"}}
	for _, piece := range []string{"a\nb swor", "", "dfish"} {
		log.add([]byte(piece))
	}
	log.close()
	require.Equal(t, "; its output ends with:\na\nb ${KEY}\n", log.unseen())
}
