package test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// test/several follows docs/production.md until every point is met.
func TestDoctorNamesWhatProductionLacks(t *testing.T) {
	t.Parallel()
	m := harness.NewMachine(t)
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "production.md"))
	require.NoError(t, err)
	finds := func(patterns ...string) {
		t.Helper()
		r := m.Begin(admin, "yr doctor --production").Wait()
		require.Equal(t, 1, r.Code, "%s", r)
		for _, pattern := range patterns {
			require.Regexp(t, pattern, r.Out)
		}
		for _, link := range regexp.MustCompile(`docs/production.md(#\S+)`).FindAllStringSubmatch(r.Out, -1) {
			require.Contains(t, string(page), "("+link[1]+")")
		}
	}
	finds(`problem +production +the checklist needs a running node`)

	m.Must(admin, `yr start --master --host 127.0.0.1 --edition 0.4 -s values.limits.cgroups=false`)
	finds(`problem +masters +masters run on 1 of the 3`, `problem +tls .*\n.*--tls`, `problem +tokens .*\n.*enable_function_token_auth`,
		`problem +limits`, `problem +backups .*no schedule.*\n.*values.backup.dir`, `problem +restore`, `problem +alerts`,
		`problem +upgrades .*edition 0.4\n.*yr edition set 0.6`)

	m.Must(admin, `yr stop; yr start --master --host 127.0.0.1 --tls -s values.frontend.enable_function_token_auth=true \
		-s 'values.backup.dir="/var/lib/yr/backups"'`)
	require.Eventually(t, func() bool {
		return strings.Contains(m.Must(admin, "ls /var/lib/yr/backups || true"), ".tar\n")
	}, time.Minute, 100*time.Millisecond)
	finds(`ok +tls`, `warning +tokens +only the cluster's token`, `ok +backups`, `warning +backups .*same disk`, `ok +restore`,
		`problem +alerts`) // the doctor's own request for metrics does not count
	require.Empty(t, m.Must(admin, "find /tmp -maxdepth 1 -name 'yr_doctor_*'"))

	m.Must(admin, `yr token create --tenant shop --role developer; truncate --size -4096 /var/lib/yr/backups/*.tar`)
	finds(`ok +tokens`, `warning +limits +the tenant shop has no quota`, `problem +restore .*cannot be restored`)
}
