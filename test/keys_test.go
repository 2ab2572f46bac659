package test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestKeysFromTheCommandLine(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	ok := func(args ...string) string {
		t.Helper()
		r := c.Yr(append([]string{"ds"}, args...)...)
		require.Zero(t, r.Code, "%s", r)
		return r.Out
	}
	large := strings.Repeat("large ", 10_000)
	file := filepath.Join(t.TempDir(), "value")
	require.NoError(t, os.WriteFile(file, []byte(large), 0o600))

	ok("set", "greeting", "hello", "--ttl", "1h")
	if r := c.Yr("ds", "set", "never", "written", "--ttl=-5s"); r.Code == 0 || !strings.Contains(r.Err, "ttl") {
		t.Errorf("a time to live below 0 was not refused by its name: %s", r)
	}
	ok("set", "large", "--from", file, "--mode", "NONE_EVICT")
	require.Equal(t, "hello", ok("get", "greeting"))
	require.Equal(t, large, ok("get", "large"))
	require.Contains(t, ok("keys"), "greeting")
	require.NotContains(t, ok("keys", "la"), "greeting")

	var stats []map[string]any
	require.NoError(t, json.Unmarshal([]byte(ok("stat", "large", "greeting", "-o", "json")), &stats))
	require.Equal(t, "NONE_L2_CACHE_EVICT", stats[0]["mode"])
	require.InEpsilon(t, len(large), stats[0]["size"], 0)
	require.Equal(t, stats[0]["home"], stats[0]["keeper"], "there is one node")
	require.NotEmpty(t, stats[1]["expires"])

	api := c.API()
	defer api.Close()
	load, err := api.Load(t.Context())
	require.NoError(t, err)
	for name, want := range map[string]uint64{"keys": 2, "keys_written_total": 2, "keys_hits_total": 2, "keys_misses_total": 0} {
		require.Equal(t, want, load.Items[0].Counters[name], name)
	}

	require.Equal(t, "2 deleted\n", ok("del", "greeting", "absent", "--prefix", "la"))
	r := c.Yr("ds", "get", "greeting")
	require.Equal(t, 1, r.Code)
	require.Contains(t, r.Err, "yr ds keys")
}

func TestBenchmarkOfTheDataSystem(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	api := c.API()
	nodes, err := api.Nodes(t.Context())
	api.Close()
	require.NoError(t, err)
	bench := filepath.Join(t.TempDir(), "dsbench")
	require.NoError(t, os.Symlink(harness.Binary(t), bench))
	at := nodes[0].Address
	r := c.Command(bench, "kv", "-S", at, "-G", at, "-n", "64", "-s", "8KB", "-c", "2", "-b", "8").Wait()
	require.Zero(t, r.Code, "%s", r)
	files, err := filepath.Glob(c.Prefix + "/result_bench_kv_*/bench_result_bench_kv_*.csv")
	require.NoError(t, err)
	require.Len(t, files, 1)
	text, err := os.ReadFile(files[0])
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	require.Len(t, lines, 4, "a head, and what set, get and delete took")
	require.True(t, strings.HasPrefix(lines[2], "1,get,8KB,64,8,2,1,"+at), lines[2])
	require.Equal(t, "nothing to show\n", c.Yr("ds", "keys").Out, "it leaves nothing")
}
