//go:build long

package several

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestLongTheGuideLeadsToProduction(t *testing.T) {
	m := newManual(t)
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "production.md"))
	require.NoError(t, err)
	m.page = string(page)
	require.Len(t, consoleBlock.FindAllString(m.page, -1), 8, "each block is run below")
	for _, n := range m.Nodes {
		require.NoError(t, os.WriteFile(filepath.Join(n.Prefix, "token"), []byte(tlsToken), 0o600))
	}

	m.follow("Start three masters", 0)
	m.voters(m.m1, "m1", "m2", "m3")
	require.Contains(t, m.follow("Start three masters", 1), "still working")
	m.follow("Start three masters", 2)
	m.follow("Give users their own tokens", 0)
	m.follow("Set limits", 0)
	m.follow("Schedule backups", 0)
	require.Contains(t, m.follow("Try a restore", 0), "SUCCEEDED")

	unwatched := m.begin(m.m1, "yr doctor --production").Wait()
	require.Equal(t, 1, unwatched.Code, unwatched)
	require.Regexp(t, `problem +alerts`, unwatched.Out)
	for _, n := range []*harness.Node{m.m1, m.m2, m.m3} { // as configs/prometheus/prometheus.yml does
		m.a1.Command("curl", "--silent", "--show-error", "--fail", "--cacert", data(m.m1, "tls", "ca.crt"),
			"--header", "Authorization: Bearer "+tlsToken, "https://"+n.Host.Address+":22773/metrics").MustEnd()
	}
	checked := m.follow("Check the cluster", 0)
	for _, point := range []string{"masters", "tls", "tokens", "limits", "backups", "restore", "alerts", "upgrades"} {
		require.Regexp(t, `ok +`+point+` `, checked)
	}

	m.must("m3$ yr stop")
	require.Eventually(t, func() bool {
		return missingMaster.MatchString(m.begin(m.m1, "yr doctor --production").Wait().Out)
	}, time.Minute, time.Second)
}

var missingMaster = regexp.MustCompile(`problem +masters +these masters are not ready: m3 `)
