package daemon

// Schedules the cleanups that are hours or days apart.

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/agent"
	actorsapi "yr/gateway/actors"
	tasksapi "yr/gateway/tasks"
	"yr/pkg/edition"
	"yr/pkg/orphans"
	"yr/pkg/retry"
	claims "yr/pkg/tenancy"
	"yr/workloads/applications"
	"yr/workloads/tasks/controller"
)

const cleanupTimeout = 10 * time.Minute

// runCleanups starts the cleanups of this node. released is nil on a node without workloads.
func (d *Daemon) runCleanups(released *applications.Applications, log zerolog.Logger) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	d.closers = append(d.closers, closer{"cleanups", func(context.Context) error {
		cancel()
		running.Wait()
		return nil
	}})
	// The intervals count cluster time, so a wrong wall clock does not shorten them.
	every := func(interval time.Duration, what string, clean func(context.Context) error) {
		running.Go(func() {
			for last := (time.Time{}); retry.Sleep(ctx, time.Minute); {
				if d.clock.Now().Sub(last) < interval {
					continue
				}
				limited, cancel := context.WithTimeout(ctx, cleanupTimeout)
				if err := clean(limited); err != nil && ctx.Err() == nil {
					log.Warn().Err(err).Msg(what + " stay until the next cleanup")
				}
				cancel()
				last = d.clock.Now()
			}
		})
	}
	every(agent.HistoryAge, "ended sessions", func(context.Context) error {
		d.agent.ForgetEnded()
		return nil
	})
	every(orphans.Interval, "old removals of tenants", d.removals.forgetOld)
	if released == nil {
		return
	}
	every(orphans.Interval, "cached secrets", d.secrets.ForgetDeleted)
	if d.plan.Master {
		every(orphans.Interval, "old secrets", released.CollectSnapshots)
		every(orphans.Interval, "unused names", d.nameCleanup())
	}
}

// nameCleanup returns a pass over the tenants' claims to names.
func (d *Daemon) nameCleanup() func(context.Context) error {
	virtual := d.actors.Load()
	projects := claims.New(d.records, tasksapi.ProjectNames)
	owners := orphans.Collector{Records: d.records, Prefix: actorsapi.FormerOwners}
	projectExists := func(ctx context.Context, name string) (bool, error) {
		return controller.ProjectExists(ctx, d.records, name)
	}
	return func(ctx context.Context) error {
		// In the oldest edition a tenant keeps its names, and a daemon of 0.4 caches claims for as long as it runs.
		if !d.client.Edition().Has(edition.UnusedNames) {
			return nil
		}
		return errors.Join(
			projects.ReleaseUnused(ctx, projectExists),
			virtual.Systems.ReleaseUnused(ctx, virtual.SystemInUse),
			virtual.Topics.ReleaseUnused(ctx, virtual.TopicInUse),
			owners.Pass(ctx, virtual.SystemInUse),
		)
	}
}
