package config

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func readPools(t *testing.T, setting string) ([]Pool, error) {
	c, err := Load(Sources{
		Host: Host{Name: "a", IP: "127.0.0.1", CPUs: 1, MemoryMB: 1024}, File: os.DevNull, Set: []string{setting},
	})
	require.NoError(t, err)
	s, err := c.Settings()
	assert.Empty(t, c.Misspelled())
	return s.Pools, err
}

func TestAPoolIsRead(t *testing.T) {
	pools, err := readPools(t, `pools.big={provider="command", command=["up", "-v"], cpus=1.5, memory="2G", gpus=2, max=3, `+
		`resources={SSD=1}, labels={Zone=["a", "b"]}}`)
	require.NoError(t, err)
	assert.Equal(t, []Pool{{
		Pool: yr.Pool{
			Name: "big", Max: 3, IdleTime: 5 * time.Minute,
			Resources: yr.Resources{yr.CPU: 1500_000, yr.Memory: 2048_000, yr.UnknownGPU: 2000, "SSD": 1000},
			Labels:    map[string][]string{yr.PoolLabel: {"big"}, "Zone": {"a", "b"}},
		},
		Table: pools[0].Table, Provider: "command", Command: []string{"up", "-v"},
		StartTimeout: 10 * time.Minute, ProviderTimeout: 2 * time.Minute, DrainTimeout: 90 * time.Second,
	}}, pools)
}

func TestMistakesInPoolsAreRefused(t *testing.T) {
	const slurm = `pools.a={provider="slurm", cpus=1, memory=512`
	for setting, want := range map[string]string{
		`pools=[1]`:                                "a table for each pool",
		`pools.Big={}`:                             "lowercase",
		`pools.a={cpus=1, memory=512, max=1}`:      "command, slurm or kubernetes",
		`pools.a={cpus=nan}`:                       "pools.a.cpus",
		`pools.a={cpus=1}`:                         "pools.a.memory",
		slurm + `}`:                                "pools.a.max",
		slurm + `, max=10001}`:                     "from 0 to 10000",
		slurm + `, max=1, min=2}`:                  "from 0 to 1",
		slurm + `, max=1, idle=5}`:                 "pools.a.idle is unknown",
		slurm + `, max=1, command=["x"]}`:          "pools.a.command is unknown",
		slurm + `, max=1, start_args="-v"}`:        "a list of texts",
		slurm + `, max=1, resources={CPU=1}}`:      "custom resources",
		slurm + `, max=1, labels={"yr.pool"="b"}}`: "without yr.pool",
		slurm + `, max=1, time_limit_minutes=3}`:   "more than 3m0s",
	} {
		_, err := readPools(t, setting)
		assert.ErrorContains(t, err, want, setting)
	}
}
