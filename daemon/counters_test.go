package daemon

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/cluster"
	"yr/pkg/yr"
)

func TestTheManualAndTheAlertAgreeWithTheCounters(t *testing.T) {
	manual, err := os.ReadFile("../docs/limits.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(manual), "\n## Counters\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var documented, counted []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|[^|]+\\|([0-9 ]+)").FindAllStringSubmatch(section, -1) {
		documented = append(documented, row[1]+"="+strings.ReplaceAll(row[2], " ", ""))
	}
	for _, c := range finiteCounters {
		counted = append(counted, fmt.Sprint(c.name, "=", c.limit))
	}
	require.Equal(t, counted, documented)
	alerts, err := os.ReadFile("../configs/prometheus/alerts.yml")
	require.NoError(t, err)
	require.Contains(t, string(alerts), fmt.Sprintln("yr_counter_used_ratio >=", counterWarning))
}

func TestACounterNearItsLimitHasAWarningAndAMetric(t *testing.T) {
	d := open(t, plan(t, "etcd.args.quota-backend-bytes=1000000"))
	require.Empty(t, d.counterFindings())
	_, err := d.masters.cluster.KV().Commit(t.Context(), nil, []cluster.Write{{Key: "/filler", Value: make([]byte, 800_000)}})
	require.NoError(t, err)

	var findings []yr.Finding
	require.Eventually(t, func() bool {
		findings = d.health().Findings
		return len(findings) > 0
	}, time.Minute, 20*time.Millisecond)
	require.Regexp(t, `^the cluster has used \d+ of its 1000000 bytes of the registry$`, findings[0].Found)
	families, err := d.healthMetrics().Gather()
	require.NoError(t, err)
	var high []string
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == "yr_counter_used_ratio" && m.GetGauge().GetValue() >= counterWarning {
				high = append(high, m.GetLabel()[0].GetValue())
			}
		}
	}
	require.Equal(t, []string{"registry_bytes"}, high)
}
