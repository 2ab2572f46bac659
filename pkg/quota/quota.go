// Package quota bounds the worker processes that a tenant runs in the whole cluster, and shares its limit of stored bytes.
// This file has the decisions, without I/O. ledger.go shares the usage between nodes.
package quota

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"yr/pkg/yr"
)

// CoolDown is how long a tenant gets no new workers after an eviction.
const CoolDown = 10 * time.Second

// The amounts that a quota bounds. They index Use and Limits.
const (
	Instances = iota // worker processes of any kind
	CPU              // millicores
	Memory           // MB
	Stored           // MB of records; no worker uses any, and the masters enforce it

	// Package share enforces the following amounts. All but ActorMessages apply to each node.
	SharedMemory  // MB
	Spilled       // MB of objects and values in the disk tier
	Jobs          // submitted jobs that have not ended
	AsyncCalls    // asynchronous calls of services that have not ended
	ActorMessages // stored messages, timers and dead letters
	Sessions      // of programs and of clients of the data system
	Requests      // HTTP requests in progress
	WriteBacks    // values of keys that wait for the second level
)

// names are the keys of the quota file.
var names = [...]string{
	"max_instances", "max_cpu", "max_memory_mb", "max_stored_mb", "max_shared_memory_mb", "max_spilled_mb",
	"max_jobs", "max_async_calls", "max_actor_messages", "max_sessions", "max_requests", "max_write_backs",
}

// NameOf returns the name of an amount, such as "max_cpu".
func NameOf(amount int) string { return names[amount] }

// Use is the sum of the resources that workers have requested.
type Use [len(names)]float64

// Limits is the quota of one tenant. A negative amount is not set.
type Limits [len(names)]float64

var unlimited = LimitsOf()

// LimitsOf returns limits that begin with the given amounts. The others are not set.
func LimitsOf(amounts ...float64) (l Limits) {
	for i := copy(l[:], amounts); i < len(l); i++ {
		l[i] = -1
	}
	return l
}

// UnmarshalJSON leaves the amounts unlimited that a node of an older release does not report.
func (l *Limits) UnmarshalJSON(text []byte) error {
	var amounts []float64
	err := json.Unmarshal(text, &amounts)
	*l = LimitsOf(amounts...)
	return err
}

// Worker is a running process, or a bundle of a resource group.
type Worker struct {
	ID     yr.ID     `json:"id"`
	Tenant yr.Tenant `json:"tenant"`
	Born   time.Time `json:"born"`
	Use    Use       `json:"use"`
}

// Plus returns the sum.
func (u Use) Plus(more Use) Use {
	for i := range u {
		u[i] += more[i]
	}
	return u
}

// exceeded returns the first amount that is over its limit, or -1.
func (l Limits) exceeded(u Use) int {
	for i := range l {
		if l[i] >= 0 && u[i] > l[i] {
			return i
		}
	}
	return -1
}

// applyingTo returns the limits on the amounts that a worker uses. Evicting it does not help with the others.
func (l Limits) applyingTo(u Use) Limits {
	for i := range l {
		if u[i] == 0 {
			l[i] = -1
		}
	}
	return l
}

// stricter returns the lower of each limit.
func (l Limits) stricter(other Limits) Limits {
	for i := range l {
		if l[i] < 0 || other[i] >= 0 && other[i] < l[i] {
			l[i] = other[i]
		}
	}
	return l
}

// Refusal says why a worker may not start.
type Refusal struct {
	Reason string
	Never  bool // the worker alone exceeds the quota
}

// Admit returns nil if a tenant with the given usage may start a worker. cooling is the tenant's remaining cool-down.
func (l Limits) Admit(tenant yr.Tenant, used, need Use, cooling time.Duration) *Refusal {
	if i := l.exceeded(need); i >= 0 {
		subject := "worker"
		if need[Instances] == 0 {
			subject = "resource group"
		}
		const format = "tenant %s has the quota %s=%.0f, and this %s alone needs %.0f; ask for less, or for a higher quota"
		return &Refusal{fmt.Sprintf(format, tenant, names[i], l[i], subject, need[i]), true}
	}
	if i := l.exceeded(used.Plus(need)); i >= 0 {
		return &Refusal{Reason: fmt.Sprintf("tenant %s has the quota %s=%.0f, uses %.0f and needs %.0f more; end other work, or ask for a higher quota", tenant, names[i], l[i], used[i], need[i])}
	}
	if cooling > 0 {
		return &Refusal{Reason: fmt.Sprintf("tenant %s was over its quota, and gets no new workers for another %v", tenant, (cooling + time.Second - 1).Truncate(time.Second))}
	}
	return nil
}

// Evict chooses the newest workers of one tenant until the rest is within the limits, and gives each its reason.
// The choice does not depend on the order of workers, so all nodes agree.
func (l Limits) Evict(workers []Worker) map[yr.ID]string {
	var used Use
	for _, w := range workers {
		used = used.Plus(w.Use)
	}
	victims := map[yr.ID]string{}
	newest := func(a, b Worker) int { return cmp.Or(b.Born.Compare(a.Born), slices.Compare(b.ID[:], a.ID[:])) }
	for _, w := range slices.SortedFunc(slices.Values(workers), newest) {
		i := l.applyingTo(w.Use).exceeded(used)
		if i < 0 {
			continue
		}
		victims[w.ID] = fmt.Sprintf("evicted: tenant %s has the quota %s=%.0f and used %.0f", w.Tenant, names[i], l[i], used[i])
		for i := range used {
			used[i] -= w.Use[i]
		}
	}
	return victims
}
