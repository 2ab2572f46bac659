package daemon

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/certs"
	"yr/pkg/clustertime"
)

func TestHealthAndMetricsTellOfACertificateThatExpires(t *testing.T) {
	dir, issued := t.TempDir(), time.Now().AddDate(0, 0, -90)
	authority, err := certs.NewAuthority(dir, issued)
	require.NoError(t, err)
	pair, err := authority.Issue(certs.Request{Name: "n", Hosts: []string{"127.0.0.1"}, Life: 100 * 24 * time.Hour, Now: issued})
	require.NoError(t, err)
	require.NoError(t, pair.Write(filepath.Join(dir, "module.crt"), filepath.Join(dir, "module.key")))
	d := open(t, plan(t, "values.frontend.ssl_enable=true", `values.fs.tls.base_path="`+dir+`"`))

	health := d.health()
	require.True(t, health.Ready, health.Reason)
	require.Len(t, health.Findings, 1)
	require.Contains(t, health.Findings[0].Found, "module.crt expires at")

	families, err := d.healthMetrics().Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, f := range families {
		values[f.GetName()] = f.GetMetric()[0].GetGauge().GetValue()
	}
	require.InDeltaMapValues(t, map[string]float64{
		"yr_node_joined": 1, "yr_node_reachable": 1, "yr_master_has_leader": 1, "yr_master_votes": 1,
		"yr_cluster_unreachable_nodes": 0, "yr_key_slots_offline": 0, "yr_counter_used_ratio": 0,
		"yr_disk_stalled": 0, "yr_records_sync_duration_seconds": 0,
		"yr_network_checksum_mismatches_total":    0,
		"yr_certificate_expiry_timestamp_seconds": float64(issued.Add(100 * 24 * time.Hour).Unix()),
	}, values, 0.5)

	d.stopping.Store(true)
	require.False(t, d.health().Ready)
}

func TestHealthShowsForADayThatKeysExpireLate(t *testing.T) {
	var clock clustertime.Clock
	now := time.Now()
	clock.Lead(clustertime.Checkpoint{}, now)
	require.Zero(t, clock.NoteLag(0, now))
	require.Zero(t, clock.NoteLag(now.Add(time.Second).UnixMicro(), now))
	require.Empty(t, lagFindings(clock.LastLag(), now))

	clock.NoteLag(now.Add(time.Minute).UnixMicro(), now)
	require.Contains(t, lagFindings(clock.LastLag(), now)[0].Found, "expire 1m0s late")
	require.Empty(t, lagFindings(clock.LastLag(), now.Add(lossShownFor)))
}
