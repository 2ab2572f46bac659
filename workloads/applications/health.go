package applications

// Keeps a broken release from going live, and shows an application whose services fail as degraded.

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"yr/pkg/yr"
	"yr/workloads/pool"
	"yr/workloads/services"
)

// FrontPages compares how two releases of a web application answer at /. workloads/services implements it.
type FrontPages interface {
	RunningFrontPage(context.Context, *yr.Function) services.FrontPage
	CheckFrontPage(context.Context, *yr.Function, services.FrontPage) (warning string, _ error)
}

type frontPages map[string]services.FrontPage // by URN

// notef adds a warning that does not come from loading the code.
func (r *rollout) notef(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// askRunningRelease prepares checkFrontPages. The next release's files and its migrations could make the running
// release fail too, so that is asked before they arrive.
func (r *rollout) askRunningRelease(ctx context.Context) {
	drafts := r.next.functions(checkSequence)
	pages := make([]services.FrontPage, len(drafts))
	var asking sync.WaitGroup
	for i, f := range drafts {
		asking.Go(func() { pages[i] = r.opt.Services.RunningFrontPage(ctx, f) })
	}
	asking.Wait()
	r.frontPages = frontPages{}
	for i, f := range drafts {
		r.frontPages[f.URN] = pages[i]
	}
}

// checkFrontPages compares the started drafts with the running release. It does nothing without askRunningRelease.
func (r *rollout) checkFrontPages(ctx context.Context, drafts []*yr.Function) error {
	warnings := make([]string, len(drafts))
	group, ctx := errgroup.WithContext(ctx)
	for i, f := range drafts {
		before, isCompared := r.frontPages[f.URN]
		if !isCompared {
			continue
		}
		group.Go(func() (err error) {
			warnings[i], err = r.opt.Services.CheckFrontPage(ctx, drafts[i], before)
			return aboutService(drafts[i], err)
		})
	}
	err := group.Wait()
	for i, warning := range warnings {
		if warning != "" {
			r.notef("service %s: %s", serviceName(drafts[i]), warning)
		}
	}
	return err
}

// noteFullCluster warns if the instances that never stop leave no room for the smallest worker.
func (r *rollout) noteFullCluster(nodes []yr.NodeView) {
	isReplaced := func(f *yr.Function) bool { return f.URN == r.id.urn(serviceName(f)).String() }
	var reserved, capacity float64
	for _, f := range slices.Concat(slices.DeleteFunc(r.opt.Registry.All(), isReplaced), r.next.functions(checkSequence)) {
		reserved += float64(f.Service.Instances.Min) * max(f.CPU, pool.MinCPU)
	}
	for _, n := range nodes {
		if n.Labels[yr.PoolLabel] != "" { // its pool can add room
			return
		}
		capacity += n.Capacity[yr.CPU]
	}
	if reserved > 0 && capacity > 0 && capacity-reserved < pool.MinCPU {
		r.notef("the min instances of all services reserve %.0f of the nodes' %.0f millicores even while they are idle, so tasks, "+
			"actors and jobs will wait; lower min or cpu, add a node, or start the node with a larger values.cpu_num", reserved, capacity)
	}
}
