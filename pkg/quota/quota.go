// Package quota bounds the worker processes that a tenant runs in the whole cluster, and shares its limit of stored bytes.
// This file has the decisions, without I/O. ledger.go shares the usage between nodes.
package quota

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"yr/pkg/yr"
)

// CoolDown is how long a tenant gets no new workers after an eviction.
const CoolDown = 10 * time.Second

// Use is the sum of the resources that workers have requested, by the names of their quotas.
type Use map[string]float64

// Limits is the quota of one tenant, by name. A missing amount is not limited. Limits that are shared never change.
type Limits map[string]float64

// Of returns the limit of an amount, or -1 if there is none.
func (l Limits) Of(name string) float64 {
	if limit, isSet := l[name]; isSet {
		return limit
	}
	return -1
}

// set changes a limit. A negative one is removed.
func (l Limits) set(name string, limit float64) {
	if l[name] = limit; limit < 0 {
		delete(l, name)
	}
}

// Worker is a running process, or a bundle of a resource group.
type Worker struct {
	ID     yr.ID     `json:"id"`
	Tenant yr.Tenant `json:"tenant"`
	Born   time.Time `json:"born"`
	Use    Use       `json:"use"`
}

// Add adds more, some times or a negative number of times.
func (u Use) Add(more Use, times int) {
	for name, amount := range more {
		u[name] = exact(u[name] + amount*float64(times))
	}
}

// exact rounds to the thousandths in which resources are counted, so that ten tenths of a card are one card.
func exact(amount float64) float64 { return math.Round(amount*1000) / 1000 }

// exceeded returns the first amount that a worker needs and that is over its limit, or "". Refusing or evicting the
// worker does not help with the other amounts.
func (l Limits) exceeded(total, need Use) (first string) {
	for name, limit := range l {
		if need[name] > 0 && total[name] > limit && (first == "" || CompareNames(name, first) < 0) {
			first = name
		}
	}
	return first
}

// tighten takes the lower of each limit.
func (l Limits) tighten(other Limits) {
	for name, limit := range other {
		if own, isSet := l[name]; !isSet || limit < own {
			l[name] = limit
		}
	}
}

// Format formats an amount, which has a fraction if cards are shared.
func Format(amount float64) string { return strconv.FormatFloat(amount, 'f', -1, 64) }

// Refusal says why a worker may not start.
type Refusal struct {
	Reason string
	Never  bool // the worker alone exceeds the quota
}

// Admit returns nil if a tenant with the given usage may start a worker. cooling is the tenant's remaining cool-down.
func (l Limits) Admit(tenant yr.Tenant, used, need Use, cooling time.Duration) *Refusal {
	if name := l.exceeded(need, need); name != "" {
		subject := "worker"
		if need[Instances] == 0 {
			subject = "resource group"
		}
		const format = "tenant %s has the quota %s=%.0f, and this %s alone needs %s; ask for less, or for a higher quota"
		return &Refusal{fmt.Sprintf(format, tenant, name, l[name], subject, Format(need[name])), true}
	}
	total := Use{}
	total.Add(used, 1)
	total.Add(need, 1)
	if name := l.exceeded(total, need); name != "" {
		const format = "tenant %s has the quota %s=%.0f, uses %s and needs %s more; end other work, or ask for a higher quota"
		return &Refusal{Reason: fmt.Sprintf(format, tenant, name, l[name], Format(used[name]), Format(need[name]))}
	}
	if cooling > 0 {
		return &Refusal{Reason: fmt.Sprintf("tenant %s was over its quota, and gets no new workers for another %v", tenant, (cooling + time.Second - 1).Truncate(time.Second))}
	}
	return nil
}

// Evict chooses the newest workers of one tenant until the rest is within the limits, and gives each its reason.
// The choice does not depend on the order of workers, so all nodes agree.
func (l Limits) Evict(workers []Worker) map[yr.ID]string {
	used := Use{}
	for _, w := range workers {
		used.Add(w.Use, 1)
	}
	victims := map[yr.ID]string{}
	newest := func(a, b Worker) int { return cmp.Or(b.Born.Compare(a.Born), slices.Compare(b.ID[:], a.ID[:])) }
	workers = slices.SortedFunc(slices.Values(workers), newest)
	for _, w := range workers {
		if name := l.exceeded(used, w.Use); name != "" {
			const format = "evicted: tenant %s has the quota %s=%.0f and used %s"
			victims[w.ID] = fmt.Sprintf(format, w.Tenant, name, l[name], Format(used[name]))
			used.Add(w.Use, -1)
		}
	}
	for _, w := range slices.Backward(workers) { // an older and larger victim may have made room for a newer one
		if _, isVictim := victims[w.ID]; !isVictim {
			continue
		}
		if used.Add(w.Use, 1); l.exceeded(used, w.Use) == "" {
			delete(victims, w.ID)
		} else {
			used.Add(w.Use, -1)
		}
	}
	return victims
}
