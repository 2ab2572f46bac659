package provider

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/config"
	"yr/pkg/yr"
)

func script(text string) Provider {
	return New(&config.Pool{Pool: yr.Pool{Name: "p"}, Command: []string{"sh", "-c", text, "script"}})
}

func TestACommandGetsItsPoolButNotTheToken(t *testing.T) {
	t.Setenv("YR_TOKEN", "secret")
	listed, err := script(`printf 'a\n\n b\t%s\n' "$1 $YR_POOL $YR_TOKEN"`).List(t.Context())
	require.NoError(t, err)
	assert.Equal(t, map[yr.Node]Machine{"a": {}, "b": {Status: "list p"}}, listed)
}

func TestAFailureShowsTheOutputWithoutTheCredential(t *testing.T) {
	err := script(`echo "$@" >&2; cat >&2; exit 3`).Start(t.Context(), "a", "yrjoin1.abc-_9")
	assert.EqualError(t, err, "sh: exit status 3: start a (credential)")
}

func TestACommandThatHangsIsKilled(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	assert.Error(t, script("sleep 3600; true").Stop(ctx, "a"))
}

func TestSlurmOptionsReplaceTheDefaultsThatTheyConflictWith(t *testing.T) {
	pool := &config.Pool{Pool: yr.Pool{Resources: yr.Resources{yr.CPU: 1500_000, yr.Memory: 1000_000, yr.UnknownGPU: 2000}}}
	assert.Subset(t, slurm{pool}.sbatch("a"), []string{"--cpus-per-task=2", "--mem=1500M", "--gres=gpu:2"})
	pool.Slurm.Options = []string{"--mem-per-cpu=1G", "--gpus=a100:2"}
	assert.NotRegexp(t, "--mem=|--gres", strings.Join(slurm{pool}.sbatch("a"), " "))
}

func TestSlurmJobsAreListedInTheClusterThatHasThem(t *testing.T) {
	for _, options := range []string{"--clusters=far", "--cluster far -p x", "-Mfar", "-M far --cluster-constraint=a"} {
		s := slurm{&config.Pool{Slurm: config.Slurm{Options: strings.Fields(options), OmitMemory: true}}}
		assert.Contains(t, s.onOwnJobs("squeue"), "--clusters=far", options)
		assert.NotContains(t, strings.Join(s.sbatch("a"), " "), "--mem")
	}
	t.Setenv("SLURM_CLUSTERS", "far")
	assert.Contains(t, slurmEnvironment(), "SLURM_CLUSTERS=far")
}
