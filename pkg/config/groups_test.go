package config

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func settingsWith(t *testing.T, set ...string) Settings {
	s, err := load(t, Sources{Set: set}).Settings()
	require.NoError(t, err)
	return s
}

func TestANodeThatInheritsEveryGroupEqualsTheConfiguredOne(t *testing.T) {
	quotas := filepath.Join(t.TempDir(), "quotas.json")
	require.NoError(t, os.WriteFile(quotas, []byte(`{"quotas": {"shop": {"max_cpu": 5}}}`), 0o600))
	ofNode := []string{`values.actors.ports="9009"`, "values.rebalance.overflow=false", `values.etcd.table_prefix="/one"`}
	configured := settingsWith(t, append([]string{
		`values.backup={obs_endpoint="s3:1", obs_bucket="b", obs_access_key="a", obs_secret_key=123456789, obs_https_enabled=false, keep=3}`,
		`values.code.obs_endpoint="s3:2"`, "values.node_dead_timeout_s=31536000", "values.rebalance.enable=true",
		"values.actors.attempts=2", "function_master.args.max_priority=4", "function_master.args.enable_preemption=true",
		"function_master.args.quota_config_file=" + strconv.Quote(quotas),
		`ds_worker.args={obs_endpoint="s3:3", obs_bucket="keys", obs_https_enabled=false, second_holder=true}`,
		`pools.a={provider="command", command=["x"], cpus=0.5, memory=4000000, max=2, labels={zone="z"}}`,
		`pools.b={provider="kubernetes", pod_template="t", cpus=1, memory="1G", max=1}`,
	}, ofNode...)...)
	for _, e := range Entries() {
		_, isKnown := groups[e.Group]
		require.Equal(t, e.Group != "", isKnown, e.Key)
	}
	require.Len(t, configured.Groups, len(groups)+1, "each group has a setting above, and there are two pools")

	plain := settingsWith(t, ofNode...)
	require.Empty(t, plain.Groups)
	require.NoError(t, os.Remove(quotas))
	require.NoError(t, plain.Inherit(configured.Groups))
	for _, s := range []*Settings{&plain, &configured} {
		s.Groups, s.Warnings = nil, nil
		for i := range s.Pools {
			s.Pools[i].Table = nil // JSON has one type of numbers
		}
	}
	require.Equal(t, configured, plain)
}

func TestDefaultsAndAScheduleWithoutAPlaceAreNoGroups(t *testing.T) {
	dump := filepath.Join(t.TempDir(), "config.toml")
	require.NoError(t, load(t, Sources{}).Save(dump))
	s, err := load(t, Sources{File: dump, Set: []string{"values.backup.keep=48"}}).Settings()
	require.NoError(t, err)
	require.Empty(t, s.Groups)
	require.Len(t, s.Warnings, 1)
	require.Contains(t, s.Warnings[0], "values.backup.keep has no effect")
}

func TestChange(t *testing.T) {
	present := Groups{BackupsGroup: {"values.backup.dir": "/b", "values.backup.keep": "3"}}
	changed, err := Change(present, Values{"values.backup.keep": "24", "VALUES.backup.interval_seconds": "60"})
	require.NoError(t, err)
	require.Equal(t, Groups{BackupsGroup: {"values.backup.dir": "/b", "values.backup.interval_seconds": "60"}}, changed)
	for key, refusal := range map[string]string{
		"values.backup.dri":                      "there is no setting",
		"values.cpu_num":                         "belongs to each node",
		"values.backup.keep":                     "must be a number",
		"values.backup.dir":                      "an absolute path",
		"values.backup.obs_bucket":               "nothing, or no obs_bucket",
		"pools.a.max":                            "`yr pools set`",
		"ds_worker.args.sfs_path":                "`yr start --master`",
		"function_master.args.quota_config_file": "`yr tenants quota`",
	} {
		_, err := Change(present, Values{key: "x"})
		require.ErrorContains(t, err, refusal, key)
	}
	require.Len(t, present[BackupsGroup], 2)
}
