package applications

// Starts the services of a release in stages, so that a refused release does as little real work as possible.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// A stage begins when the services of the one before have passed their checks.
const (
	stageRequests = iota // services that take requests, and the workers that their checks may need
	stageOnce            // services that take requests, and whose running copy has to stop first
	stageWorkers         // commands without a port
	stageCount
)

// startInStages starts and checks the drafts of the next release.
func (r *rollout) startInStages(ctx context.Context, trial *trial, drafts []*yr.Function) error {
	var stages [stageCount][]*yr.Function
	for i, f := range drafts {
		stage := r.stageOf(ctx, &r.next.Manifest.Services[i], f)
		stages[stage] = append(stages[stage], f)
	}
	for stage, services := range stages {
		for _, f := range services {
			if f.Service.NoPort || f.Service.Once {
				r.effects = append(r.effects, "the command of service "+serviceName(f))
			}
		}
		warnings, err := trial.start(ctx, services)
		if err == nil {
			r.warnings = append(r.warnings, warnings...)
			err = r.checkFrontPages(ctx, services)
		}
		if err != nil && stage < stageWorkers {
			return explainWorkers(err, stages[stageWorkers])
		} else if err != nil {
			return err
		}
	}
	if strings.Contains(fmt.Sprint(r.warnings, r.notes), edition.RedirectedChecks.Advice()) {
		r.meetOldRule(edition.RedirectedChecks)
	}
	return nil
}

func (r *rollout) stageOf(ctx context.Context, s *appspec.Service, f *yr.Function) int {
	ranOnce := slices.ContainsFunc(r.old.Manifest.Services, func(old appspec.Service) bool {
		return old.Name == s.Name && old.Settings.Once
	})
	switch {
	case s.StartEarly:
		return stageRequests
	case s.Settings.NoPort && !r.startsMissingWorkerEarly(ctx, f):
		return stageWorkers
	case !s.Settings.NoPort && (s.Settings.Once || ranOnce):
		return stageOnce
	}
	return stageRequests
}

// startsMissingWorkerEarly reports whether a worker starts beside the checks, because no running copy could answer
// them. That is right for a rollback in every edition: its code was accepted, and cannot be given start-early.
func (r *rollout) startsMissingWorkerEarly(ctx context.Context, f *yr.Function) bool {
	m, isRollback := &r.next.Manifest, r.next.RollbackOf != 0
	takesRequests := slices.ContainsFunc(m.Services, func(s appspec.Service) bool { return !s.Settings.NoPort })
	mustWait := m.Edition.Has(edition.NewWorkersWait) && !isRollback
	if mustWait || !takesRequests || r.opt.Services.IsRunning(ctx, f) {
		return false
	}
	if !isRollback {
		r.effectsAdvice = r.meetOldRule(edition.NewWorkersWait)
	}
	return true
}

// explainWorkers adds to the failure of a check that the workers have waited for it.
func explainWorkers(err error, waiting []*yr.Function) error {
	var names []string
	for _, f := range waiting {
		names = append(names, serviceName(f))
	}
	if len(names) == 0 {
		return err
	}
	return fmt.Errorf("%w\nThese workers of the release were not started: %s. If the check needs one of them, "+
		"set start-early = true for it", err, strings.Join(names, ", "))
}

// withEffects adds to a refusal which parts of the release may have done real work.
func (r *rollout) withEffects(err error) error {
	if len(r.effects) == 0 {
		return err
	}
	return fmt.Errorf("%w\nThese parts of the refused release were started, and what they did is not undone: %s%s",
		err, strings.Join(r.effects, ", "), r.effectsAdvice)
}

// trial holds the instances that will serve after the commit. Without a holder they would stop after 30 s.
type trial struct {
	services Services

	mu   sync.Mutex
	held []func() // each releases the instances of one service
}

// start starts the instances of the drafts side by side. The first failure ends the other starts.
func (t *trial) start(ctx context.Context, drafts []*yr.Function) ([]string, error) {
	warnings := make([]string, len(drafts))
	group, ctx := errgroup.WithContext(ctx)
	for i, f := range drafts {
		group.Go(func() error {
			warning, err := t.services.Check(ctx, f)
			if err != nil {
				return aboutService(f, err)
			}
			if warning != "" {
				warning = strings.ReplaceAll(warning, "`yr rollback`", "`yr apps rollback`")
				warnings[i] = "service " + serviceName(f) + ": " + warning
			}
			release := t.services.Hold(ctx, f)
			t.mu.Lock()
			defer t.mu.Unlock()
			t.held = append(t.held, release)
			return aboutService(f, checkHosts(f))
		})
	}
	err := group.Wait()
	return slices.DeleteFunc(warnings, func(warning string) bool { return warning == "" }), err
}

// release leaves the instances to their owners, or to discard. It may be repeated, and must not overlap with start.
func (t *trial) release() {
	for _, release := range t.held {
		release()
	}
	t.held = nil
}

// discard stops the instances that a trial has released. None goes on working while another one ends.
func (c *change) discard(drafts []*yr.Function) {
	var stopping sync.WaitGroup
	for _, f := range drafts {
		stopping.Go(func() { c.opt.Services.Discard(c.term, f) })
	}
	stopping.Wait()
}

func runsOnce(s appspec.Service) bool { return s.Settings.Once }

// checkOlderNodes refuses the keys that a node of 0.4.0 would ignore.
func (r *rollout) checkOlderNodes() error {
	m, require := &r.next.Manifest, r.opt.Member.Require
	hasNewKeys := func(s appspec.Schedule) bool { return s.Command != "" || s.Overlap != nil }
	switch {
	case require == nil:
		return nil
	case slices.ContainsFunc(m.Services, runsOnce):
		return require("a service that runs once", "0.5")
	case slices.ContainsFunc(m.Schedules, hasNewKeys):
		return require("a schedule with command or overlap", "0.5")
	}
	return nil
}
