package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoryLimit(t *testing.T) {
	const meminfo = "MemFree: 1 kB\nMemTotal:       8388608 kB\n" // 8192 MB
	for _, row := range []struct {
		name  string
		files map[string]string
		want  int64
	}{
		{"no cgroup", map[string]string{"proc/meminfo": meminfo}, 8192},
		{"v2 without a limit", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "max\n"}, 8192},
		{"v2, the limit of the cgroup itself", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "536870912\n"}, 512},
		{"v2, a tighter limit further up", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/a/b\n",
			"sys/fs/cgroup/a/b/memory.max": "536870912\n", "sys/fs/cgroup/a/memory.max": "268435456\n"}, 256},
		{"v2 in a container, which sees its own cgroup at the root", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/docker/x\n", "sys/fs/cgroup/memory.max": "536870912\n"}, 512},
		{"v1", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "5:devices:/\n4:memory:/j\n0::/\n",
			"sys/fs/cgroup/memory/j/memory.limit_in_bytes": "1073741824\n"}, 1024},
		{"v1 without a limit", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "4:memory:/\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n"}, 8192},
		{"a limit above the machine's memory", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "99999999999\n"}, 8192},
		{"nothing is known", nil, 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			require.Equal(t, row.want, memoryMB(rootWith(t, row.files)))
		})
	}
}

func rootWith(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o750))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	return root
}

func TestCPUQuota(t *testing.T) {
	v2 := func(own, above string) map[string]string {
		return map[string]string{"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/cpu.max": own + " 100000\n", "sys/fs/cgroup/cpu.max": above + " 100000\n"}
	}
	v1 := func(quota string) map[string]string {
		return map[string]string{"proc/self/cgroup": "3:cpuset:/\n2:cpu,cpuacct:/pod\n",
			"sys/fs/cgroup/cpu/cpu.cfs_quota_us": quota + "\n", "sys/fs/cgroup/cpu/cpu.cfs_period_us": "50000\n"}
	}
	for name, row := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no cgroup":                 {nil, 8000},
		"v2 without a quota":        {v2("max", "max"), 8000},
		"v2":                        {v2("250000", "max"), 2500},
		"a tighter one further up":  {v2("250000", "150000"), 1500},
		"more than the machine has": {v2("1600000", "max"), 8000},
		"less than a core":          {v2("20000", "max"), 1000},
		"v1":                        {v1("150000"), 3000},
		"v1 without a quota":        {v1("-1"), 8000},
	} {
		require.Equal(t, row.want, Host{CPUs: 8, CPUQuota: cpuQuota(rootWith(t, row.files))}.Millicores(), name)
	}
}

func TestDetect(t *testing.T) {
	h := Detect()
	require.NotEmpty(t, h.Name)
	require.NotEmpty(t, h.IP)
	require.Positive(t, h.CPUs)
	require.Positive(t, h.MemoryMB)
}

func TestANodeOffersItsWholeLimitAndKnowsWhatWouldFit(t *testing.T) {
	for limit, want := range map[int64]int64{512: 336, 4096: 2688, 65536: 48768} {
		h := Host{MemoryMB: limit, Limited: true}
		require.Equal(t, map[string]any{"memory_num": limit}, h.tree()["values"])
		require.Equal(t, want, h.FittingMB(0))
		require.Less(t, want+want/3, limit)
	}
	require.EqualValues(t, 3484, Host{MemoryMB: 4096}.FittingMB(100))
	require.Zero(t, Host{MemoryMB: 4096}.FittingMB(4096))
}

// Every remote command reads the settings, also on macOS.
func TestSettingsOfAMachineWithoutProc(t *testing.T) {
	host := Host{Name: "Adas-MacBook.local", IP: "127.0.0.1", CPUs: 8, MemoryMB: memoryMB(t.TempDir())}
	c, err := Load(Sources{Host: host})
	require.NoError(t, err)
	_, err = c.Settings()
	require.NoError(t, err)
}
