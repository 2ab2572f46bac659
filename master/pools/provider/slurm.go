package provider

// Each machine is a batch job of Slurm that has the machine's name.

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"yr/pkg/config"
	"yr/pkg/yr"
)

// jobScript takes the credential from the job's environment, which squeue and scontrol do not show, and keeps it out
// of the node's. The node replaces the shell, because Slurm sends its warning signal to that process.
const jobScript = `#!/bin/bash
yr_credential=$YR_POOL_CREDENTIAL
unset YR_POOL_CREDENTIAL
set -e
%s
exec %s <<<"$yr_credential"
`

var clustersOption = regexp.MustCompile(`^(?:-M|--clusters?(?:=|$))(.*)`)

type slurm struct{ pool *config.Pool }

func (s slurm) Start(ctx context.Context, name yr.Node, credential string) (err error) {
	job := s.pool.Slurm
	if job.Binary == "" {
		if job.Binary, err = os.Executable(); err != nil {
			return err
		}
	}
	words := append([]string{job.Binary, "start", "--pool-credential", "-"}, job.StartArgs...)
	for i, word := range words {
		words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	script := fmt.Sprintf(jobScript, job.Setup, strings.Join(words, " "))
	_, err = run(ctx, append(slurmEnvironment(), "YR_POOL_CREDENTIAL="+credential), script, s.sbatch(name)...)
	return err
}

// sbatch returns the command line. The user's options override the defaults, but not what the pool depends on.
func (s slurm) sbatch(name yr.Node) []string {
	job, resources := s.pool.Slurm, s.pool.Resources
	hasOption := func(prefixes ...string) bool {
		return slices.ContainsFunc(job.Options, func(option string) bool {
			return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(option, prefix) })
		})
	}
	argv := []string{"sbatch", "--output=%x.log", fmt.Sprintf("--cpus-per-task=%.0f", math.Ceil(resources[yr.CPU].Float()/1000))}
	if home, err := os.UserHomeDir(); err == nil { // the daemon's directory does not exist on other machines
		argv = append(argv, "--chdir="+home)
	}
	if !job.OmitMemory && !hasOption("--mem-per-") { // shared memory and the daemon count against the job's limit too
		argv = append(argv, fmt.Sprintf("--mem=%.0fM", resources[yr.Memory].Float()*3/2))
	}
	if gpus := resources.GPUs(); gpus > 0 && !hasOption("--gres", "--gpus", "-G") {
		argv = append(argv, "--gres=gpu:"+gpus.String())
	}
	if job.TimeLimit > 0 {
		argv = append(argv, fmt.Sprintf("--time=%.0f", job.TimeLimit.Minutes()))
	}
	warning := fmt.Sprintf("--signal=B:USR1@%.0f", (s.pool.DrainTimeout + config.SlurmStopTime).Seconds())
	required := []string{"--job-name=" + string(name), "--nodes=1", "--ntasks=1", "--no-requeue", "--export=ALL", warning}
	return slices.Concat(argv, job.Options, required)
}

func (s slurm) Stop(ctx context.Context, name yr.Node) error {
	_, err := run(ctx, slurmEnvironment(), "", s.onOwnJobs("scancel", "--name="+string(name))...)
	return err
}

func (s slurm) List(ctx context.Context) (map[yr.Node]Machine, error) {
	output, err := run(ctx, slurmEnvironment(), "", s.onOwnJobs("squeue", "--all", "--noheader", "--format=%j job %i is %T %R")...)
	machines := parseList(output)
	for name, m := range machines {
		m.Queued = strings.Contains(m.Status, " is PENDING")
		machines[name] = m
	}
	return machines, err
}

// onOwnJobs directs a command at this user's jobs in the cluster that sbatch submits to.
func (s slurm) onOwnJobs(argv ...string) []string {
	clusters, options := os.Getenv("SBATCH_CLUSTERS"), s.pool.Slurm.Options
	for i, option := range options {
		if match := clustersOption.FindStringSubmatch(option); match != nil {
			clusters = cmp.Or(match[1], options[min(i+1, len(options)-1)])
		}
	}
	if clusters != "" {
		argv = append(argv, "--clusters="+clusters)
	}
	return append(argv, "--user="+strconv.Itoa(os.Getuid()))
}

// slurmEnvironment leaves out the filters of squeue and scancel, and the variables of a job that the master runs in.
func slurmEnvironment() []string {
	return slices.DeleteFunc(environment(), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		family, _, _ := strings.Cut(name, "_")
		findsCluster := slices.Contains([]string{"SLURM_CONF", "SLURM_CONF_SERVER", "SLURM_JWT", "SLURM_CLUSTERS"}, name)
		return !findsCluster && slices.Contains([]string{"SLURM", "SQUEUE", "SCANCEL"}, family)
	})
}
