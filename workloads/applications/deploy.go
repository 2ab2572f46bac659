package applications

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/parts"
	"yr/workloads/triggers"
)

// Makes a release current: build and load it, run its release command,
// start its services, activate its other parts, and commit.

// rollout is the replacement of one release by the next.
type rollout struct {
	*change
	progress             func(string) // see Request
	head                 head
	old, next            *release
	oldValues, newValues map[string]string // of the releases' snapshots
	warnings             []string          // of services
	classWarnings        []string
	restoresSecrets      bool // a rollback takes the values of its target
	switched             bool // false in a dry run

	triggers []triggers.Spec // of the next release

	notes      []string   // see notef
	frontPages frontPages // of the old release

	oldPins, newPins pinned
	keepsPins        bool   // the next release asks for the same packages, and gets the same versions
	output           string // the end of what installations and commands have printed

	dryRun        *dryRun  // nil in a real release
	effects       []string // the started parts of the next release that do real work
	effectsAdvice string   // names the edition in which fewer parts would have started
}

// Deploy makes a new release. After an error the previous release runs, unless the error says that this is unknown.
func (a *Applications) Deploy(ctx context.Context, id ID, req appspec.Request) (appspec.Outcome, error) {
	if err := cmp.Or(checkManifest(&req.Manifest), checkVariables(req.Variables)); err != nil {
		return appspec.Outcome{}, id.errorf(yr.ParamInvalid, "%v", err)
	}
	if err := pinImages(ctx, &req.Manifest); err != nil {
		return appspec.Outcome{}, err
	}
	return a.roll(ctx, id, func(ctx context.Context, r *rollout) error {
		r.next = &release{ID: id, By: req.By, Description: req.Description, Manifest: req.Manifest, UsesAppData: req.UsesAppData}
		r.next.Given = slices.Sorted(maps.Keys(req.Variables))
		if req.DryRun {
			r.dryRun = new(dryRun)
		}
		if err := r.prepare(ctx, req.Variables); err != nil {
			return err
		}
		if err := r.noteUnlistedSecrets(ctx); err != nil {
			return err
		}
		if err := r.checkBrokers(ctx); err != nil {
			return err
		}
		r.progress = req.Progress
		if err := r.install(ctx, req.Upgrade); err != nil {
			return r.dryRun.explainInstallation(err)
		}
		if err := r.build(ctx); err != nil {
			return err
		}
		if err := r.load(ctx, req.DryRun); err != nil {
			return err
		}
		if err := r.bindTriggers(); err != nil && !r.dryRun.hasFailed() {
			return err
		}
		if err := r.pin(ctx); err != nil {
			return err
		}
		if err := r.checkClasses(ctx, req.StrictClasses); err != nil || req.DryRun {
			return err
		}
		if !req.AllowServerErrors {
			r.askRunningRelease(ctx)
		}
		return r.switchOver(ctx)
	})
}

// Rollback releases a copy of a kept release, with today's secrets. Number 0 is the release before the current one.
func (a *Applications) Rollback(ctx context.Context, id ID, number int, by string) (appspec.Outcome, error) {
	return a.rollback(ctx, id, number, by, false)
}

// RollbackWithSecrets is like Rollback, with the secrets that the release had. It stores them for later releases too.
func (a *Applications) RollbackWithSecrets(ctx context.Context, id ID, number int, by string) (appspec.Outcome, error) {
	return a.rollback(ctx, id, number, by, true)
}

func (a *Applications) rollback(ctx context.Context, id ID, number int, by string, withSecrets bool) (appspec.Outcome, error) {
	return a.roll(ctx, id, func(ctx context.Context, r *rollout) error {
		if r.old.Number == 0 {
			return id.notFound()
		}
		r.next, r.restoresSecrets = new(release), withSecrets
		at, err := r.store.get(ctx, id.releaseKey(cmp.Or(number, r.old.Number-1)), r.next)
		if err != nil {
			return err
		} else if at == 0 {
			return id.errorf(yr.ParamInvalid, "there is no such release to go back to; `yr apps history %s` lists those that are kept", id.Name)
		}
		r.next.RollbackOf, r.next.By = r.next.Number, by
		if r.old.Manifest.HasCurrentSecrets() { // otherwise open tasks would go back to values that may be revoked
			r.next.Manifest.CurrentSecrets = new(true)
		}
		values, err := r.store.snapshot(ctx, id.Tenant, r.next.Snapshot)
		if err != nil {
			return err
		}
		if err := r.prepare(ctx, values); err != nil {
			return err
		}
		if !maps.Equal(values, r.newValues) { // otherwise exactly this has been loaded before
			r.noteChangedSecrets(values)
			if err := r.load(ctx, false); err != nil {
				return fmt.Errorf("%w\n%s", err, strings.Join(r.notes, "\n"))
			}
		}
		if err := r.bindTriggers(); err != nil {
			return err
		}
		if err := r.checkClasses(ctx, new(false)); err != nil {
			return err
		}
		if err := r.switchOver(ctx); err != nil || !withSecrets {
			return err
		}
		return r.storeRestoredSecrets()
	})
}

// roll calls run under the application's lock, and removes secrets from the results.
func (a *Applications) roll(ctx context.Context, id ID, run func(context.Context, *rollout) error) (appspec.Outcome, error) {
	r := new(rollout)
	err := a.withLock(ctx, id, func(ctx context.Context, c *change) (err error) {
		r.change = c
		if r.head, r.old, err = a.store.current(ctx, id); err != nil {
			return err
		}
		if r.oldValues, err = a.store.snapshot(ctx, id.Tenant, r.old.Snapshot); err != nil {
			return err
		}
		err = run(ctx, r)
		r.recordAttempt(err)
		return err
	})
	if err != nil {
		return appspec.Outcome{}, id.errorf(codeOf(err), "%s", functions.WithProjectNames(redact(id.reason(err), r.newValues)))
	}
	out := appspec.Outcome{Application: a.view(r.next, appspec.StateReady), Changes: r.differences(), Warnings: []string{}}
	out.PreviousPackage = r.old.Manifest.Package
	out.DryRun = r.dryRun.report(&r.next.Manifest)
	if r.switched {
		out.Application.Remaining = a.remaining(ctx, id)
		out.Warnings = append(out.Warnings, r.outdatedSecrets(out.Application.Remaining)...)
	}
	for _, warning := range slices.Concat(r.next.warnings(), r.classWarnings, r.warnings, r.notes, r.zoneWarnings()) {
		out.Warnings = append(out.Warnings, functions.WithProjectNames(redact(warning, r.newValues)))
	}
	return out, nil
}

// prepare numbers the next release, and makes its secrets available to workers. given has the values of next.Given.
func (r *rollout) prepare(ctx context.Context, given map[string]string) (err error) {
	if err := r.opt.Member.CheckEdition(string(r.next.Manifest.Edition)); err != nil {
		return err
	}
	if err := r.checkOlderNodes(); err != nil {
		return err
	}
	if err := r.placeFiles(ctx); err != nil {
		return err
	}
	if err := r.checkServing(); err != nil {
		return err
	}
	r.next.Number, r.next.Created = r.old.Number+1, time.Now().UTC()
	if r.restoresSecrets {
		r.newValues = given
	} else if r.newValues, err = r.store.resolveSecrets(ctx, r.next, given); err != nil {
		return err
	}
	if err := r.resolveTriggers(); err != nil {
		return err
	}
	values := r.valuesForWorkers()
	if maps.Equal(r.oldValues, values) {
		r.next.Snapshot = r.old.Snapshot
		return nil
	}
	r.next.Snapshot = r.id.newSnapshot()
	temporary := put(snapshotKey(r.id.Tenant, r.next.Snapshot), values)
	temporary.TTL = 2 * appspec.ChangeTimeout
	return r.write(ctx, temporary)
}

// switchOver makes the next release current, or restores the old one.
func (r *rollout) switchOver(ctx context.Context) error {
	r.switched = true
	r.createFolders(ctx)
	sequence := nextSequence(r.head.Sequence)
	services := r.next.functions(sequence)
	err := r.trySwitch(ctx, sequence, services)
	if err == nil {
		return nil
	}
	err = r.withEffects(err)
	r.discard(services)
	if r.recover() != nil {
		return r.id.errorf(codeOf(err), "%s\nThe cluster is still restoring the previous release; see `yr apps show %s`", r.id.reason(err), r.id.Name)
	}
	if now, _, _ := r.store.current(r.term, r.id); now.Current == r.next.Number {
		return nil // only the answer to the commit was lost
	}
	return err
}

func (r *rollout) trySwitch(ctx context.Context, sequence int64, services []*yr.Function) error {
	triggerWrites, err := r.opt.Triggers.Replacement(ctx, r.id.Tenant, r.id.Name, r.triggers)
	if err != nil {
		return err
	}
	intentKey := r.id.key(intentsPrefix)
	undo := intent{ID: r.id, Sequence: sequence, Files: r.old.Number > 0 && !r.old.readsSameFiles(r.next)}
	if r.old.Number > 0 && slices.ContainsFunc(slices.Concat(r.old.Manifest.Services, r.next.Manifest.Services), runsOnce) {
		undo.Files = true // restoring the files also brings the stopped copy back
	}
	if err := r.write(ctx, put(intentKey, undo)); err != nil {
		return err
	}
	if r.old.Number == 0 {
		if err := r.activateEarly(ctx, &undo); err != nil {
			return err
		}
	}
	if err := r.runReleaseCommand(ctx, sequence); err != nil {
		return err
	}
	trial := &trial{services: r.opt.Services}
	defer trial.release()
	if err := r.startInStages(ctx, trial, services); err != nil {
		return err
	}
	r.notes = append(r.notes, threadWarnings(&r.next.Manifest, services)...)
	undo.Parts = true
	writes := []durable.Write{put(intentKey, undo)}
	if r.next.Snapshot != r.old.Snapshot { // from now on, tasks may start that need it for any length of time
		writes = append(writes, put(snapshotKey(r.id.Tenant, r.next.Snapshot), r.newValues))
	}
	if err := r.write(ctx, writes...); err != nil {
		return err
	}
	if !r.next.Parts.IsEmpty() {
		r.effects = append(r.effects, "its tasks, schedules and actors")
	}
	if err := r.activate(r.next, sequence); err != nil {
		return err
	}
	trial.release()
	return r.commit(r.term, r.old.functions(checkSequence), services, append(triggerWrites,
		put(r.id.key(headsPrefix), head{ID: r.id, Current: r.next.Number, Sequence: sequence}),
		put(r.id.releaseKey(r.next.Number), r.next),
		deletion(r.id.releaseKey(r.next.Number-KeptReleases)),
		deletion(intentKey))...)
}

// activateEarly lets the services of a first release use its tasks and actors while they start. Later releases use those of
// their predecessor. It does nothing if the name has a project or data from before, which a failure must not delete.
func (r *rollout) activateEarly(ctx context.Context, undo *intent) error {
	if stored, err := r.count(ctx); err != nil || stored != (parts.Stored{}) {
		return err
	}
	undo.Fresh = true
	if err := r.write(ctx, put(r.id.key(intentsPrefix), undo)); err != nil {
		return err
	}
	unscheduled := *r.next
	unscheduled.Parts.Schedules = nil
	return r.activate(&unscheduled, undo.Sequence-1)
}

// nextSequence follows the clock, so that the sequence also grows across the removal of an application.
func nextSequence(last int64) int64 { return max(last+1, time.Now().UnixMicro()) }

func (c *change) activate(r *release, sequence int64) error {
	ctx, cancel := context.WithTimeout(c.term, partsTimeout)
	defer cancel()
	return c.opt.Parts.Activate(ctx, r.source(sequence), r.Parts)
}
