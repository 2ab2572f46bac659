package daemon

// The finite counters that a long life can use up. This table gives each its metric and its warning, and a test
// compares it with docs/limits.md.

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"yr/agent/route"
	"yr/master/server"
	"yr/pkg/cluster"
	"yr/pkg/functions"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/workloads/tasks/controller"
)

// counterWarning is the used share from which `yr doctor` and the rule YrCounterNearLimit warn.
const counterWarning = 0.8

type finiteCounter struct {
	name   string // the label of the metric
	what   string // what it counts, in the plural
	limit  uint64
	advice string
	read   func(*Daemon) counterUse // does no I/O
}

// counterUse is the zero value on a node that does not know the counter.
type counterUse struct {
	used  uint64
	user  string // the job or function that has used the most; empty for a counter of the cluster
	limit uint64 // if a setting replaces the table's
}

const (
	restartProgram = "start that program again"
	moveCluster    = "move the work to a new cluster"
)

var finiteCounters = []finiteCounter{
	{"node_tags", "node tags", uint64(cluster.Tags), "replace machines less often", (*Daemon).tagUse},
	{"slot_map_versions", "versions of the slot map", server.MaxSlotVersion, moveCluster, (*Daemon).slotVersionUse},
	{"task_queues", "numbers of task queues", controller.MaxNumbers, moveCluster,
		func(d *Daemon) counterUse { return counterUse{used: d.taskNumbers.Load()} }},
	{"registry_bytes", "bytes of the registry", cluster.DefaultQuotaBytes,
		"raise etcd.args.quota-backend-bytes", (*Daemon).registryUse},
	{"function_versions", "published versions", functions.MaxVersions,
		"delete the function and register it again", (*Daemon).versionUse},
	{"session_targets", "places for functions and live instances", route.MaxTargets, restartProgram,
		fullestSession(func(s route.SessionCounters) uint64 { return s.Targets })},
	{"session_numbers", "numbers of functions and instances", route.MaxNumber, restartProgram,
		fullestSession(func(s route.SessionCounters) uint64 { return s.Number })},
	{"session_ids", "IDs of calls and objects", route.MaxIDs, restartProgram,
		fullestSession(func(s route.SessionCounters) uint64 { return s.IDs })},
}

func (c finiteCounter) share(u counterUse) float64 {
	return float64(u.used) / float64(cmp.Or(u.limit, c.limit))
}

func (d *Daemon) counterFindings() (findings []yr.Finding) {
	for _, c := range finiteCounters {
		if u := c.read(d); c.share(u) >= counterWarning {
			found := fmt.Sprintf("%s has used %d of its %d %s", cmp.Or(u.user, "the cluster"), u.used, cmp.Or(u.limit, c.limit), c.what)
			findings = append(findings, yr.Finding{
				Check: "counters", Found: found, Advice: c.advice + "; see " + c.name + " in docs/limits.md",
			})
		}
	}
	return findings
}

func (d *Daemon) registerCounters(r *prometheus.Registry) {
	for _, c := range finiteCounters {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "yr_counter_used_ratio", Help: "The used share of a finite counter, as far as this node knows it.",
			ConstLabels: prometheus.Labels{"counter": c.name},
		}, func() float64 { return c.share(c.read(d)) }))
	}
}

func (d *Daemon) tagUse() (u counterUse) {
	if d.leaderService != nil {
		u.used = uint64(max(d.leaderService.TagsInUse(), 0))
	}
	return u
}

func (d *Daemon) slotVersionUse() (u counterUse) {
	if m := d.client.Slots(); m != nil {
		u.used = m.Version
	}
	return u
}

func (d *Daemon) registryUse() (u counterUse) {
	if d.masters != nil && d.masters.cluster.Member() != nil {
		u.used, u.limit = d.masters.cluster.Member().Size()
	}
	return u
}

func (d *Daemon) versionUse() (most counterUse) {
	for _, f := range d.functions.All() {
		if used := uint64(len(f.Versions)); used > most.used {
			most = counterUse{used: used, user: "function " + f.URN}
		}
	}
	return most
}

func fullestSession(used func(route.SessionCounters) uint64) func(*Daemon) counterUse {
	return func(d *Daemon) (most counterUse) {
		for _, s := range d.agent.SessionCounters() {
			if used(s) > most.used {
				most = counterUse{used: used(s), user: "a process of " + string(s.Job)}
			}
		}
		return most
	}
}

// followTaskNumbers reads the only counter that is in the records, once an hour on each master.
func (d *Daemon) followTaskNumbers(life context.Context) {
	select {
	case <-d.agentOpen:
	case <-life.Done():
		return
	}
	for ok := true; ok; ok = retry.Sleep(life, time.Hour) {
		if used, err := controller.NumbersUsed(life, d.records); err == nil { // others report a lost majority
			d.taskNumbers.Store(uint64(used))
		}
	}
}
