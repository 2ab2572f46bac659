package applications

// What a release means for the tasks and actors that earlier releases have stored.

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/workloads/parts"
	"yr/workloads/tasks"
)

// remainingTimeout keeps an election among the masters from delaying a view for long.
const remainingTimeout = 10 * time.Second

// checkDefaultProject refuses the first release of an application with its tenant's name if the tenant's scripts have
// used that project. They get it without naming it, so nobody expects a release to take it over.
func (r *rollout) checkDefaultProject(ctx context.Context) error {
	if r.id.Name != string(r.id.Tenant) || r.old.Number != 0 {
		return nil
	}
	stored, err := r.count(ctx)
	if err != nil || !stored.HasProject {
		return err
	}
	return r.id.errorf(yr.ParamInvalid, "the tasks of the tenant's scripts have a project of this name, which a release "+
		"would take over; choose another name, or delete those tasks with `yr tasks undeploy %s`", r.id.Name)
}

// checkClasses warns of the changes of classes that stored values may not survive. With strict, it fails instead.
// If strict is nil, the edition decides.
func (r *rollout) checkClasses(ctx context.Context, strict *bool) error {
	r.next.Parts.Renamed = r.old.Parts.Renamed
	if r.old.Parts.IsEmpty() || r.next.Parts.IsEmpty() {
		return nil
	}
	was, is := r.classesOf(ctx, r.old), r.classesOf(ctx, r.next)
	changes := []string{"the classes of the two releases could not be compared, because one did not load on yr 0.4.0 or newer"}
	if was == nil || is == nil {
		r.next.Parts.Renamed = sortedSet(append([]string{parts.AnyField}, r.old.Parts.Renamed...))
	} else {
		changes = was.UnsafeChanges(is)
		isKnownHistory := r.next.RollbackOf != 0 && r.next.Parts.Classes != nil
		if !isKnownHistory {
			r.next.Parts.Renamed = sortedSet(slices.Concat(r.old.Parts.Renamed, was.Renamed(is)))
		}
	}
	if len(changes) == 0 {
		return nil
	}
	if stored, err := r.count(ctx); err == nil && stored.Tasks+stored.Actors == 0 {
		return nil
	}
	advice := "stored tasks and actors may have values that do not fit; see \"Changing classes\" in docs/releases.md"
	refuses := r.next.Manifest.Edition.Has(edition.StrictClasses)
	switch {
	case strict != nil:
		refuses = *strict
	case refuses:
		advice += ", or release anyway with --strict-classes=false"
	default:
		advice += r.meetOldRule(edition.StrictClasses)
	}
	if refuses {
		return r.id.errorf(yr.ParamInvalid, "%s\nNothing was released, because %s", strings.Join(changes, "\n"), advice)
	}
	r.classWarnings = slices.Concat(changes, []string{advice})
	return nil
}

// classesOf returns nil if the classes are unknown. A release of 0.3.0 has not stored them, and is loaded again.
func (r *rollout) classesOf(ctx context.Context, of *release) parts.Classes {
	if of.Parts.Classes != nil {
		return of.Parts.Classes
	}
	described, _ := r.opt.Parts.Load(ctx, of.source(checkSequence)) // broken code must not block its replacement
	return described.Classes
}

// outdatedSecrets returns a warning if open tasks keep values that this release has replaced.
func (r *rollout) outdatedSecrets(remaining *tasks.Remaining) []string {
	var names []string
	for name, value := range r.newValues {
		if old, ok := r.oldValues[name]; ok && (old != value || r.old.Manifest.HasCurrentSecrets()) {
			names = append(names, name)
		}
	}
	if r.next.Manifest.HasCurrentSecrets() || len(names) == 0 || len(remaining.Tasks) == 0 {
		return nil
	}
	warning := "open tasks of other releases use their own release's value of " + strings.Join(sortedSet(names), ", ") +
		"; before you revoke an old value, move them, or deploy with `current_secrets = true` in [tool.yr]"
	if r.next.Manifest.CurrentSecrets == nil {
		warning += r.meetOldRule(edition.CurrentSecrets)
	}
	return []string{warning}
}

// meetOldRule records that an old default has caused a warning, and returns the end of that warning.
func (r *rollout) meetOldRule(rule edition.Rule) string {
	if report := r.opt.ReportOldRule; report != nil {
		report(edition.Encounter{
			Tenant: r.id.Tenant, Application: r.id.Name, Program: "a release", Rule: rule,
			Edition: cmp.Or(r.next.Manifest.Edition, edition.Oldest),
		})
	}
	return ". " + rule.Advice()
}

// remaining reports a failure in its result, because the release or view that asks for it is still valid.
func (a *Applications) remaining(ctx context.Context, id ID) *tasks.Remaining {
	ctx, cancel := context.WithTimeout(ctx, remainingTimeout)
	defer cancel()
	found, err := a.opt.Parts.Remaining(ctx, id.Tenant, id.Name)
	if err != nil {
		return &tasks.Remaining{Tasks: []tasks.OpenTasks{}, Error: yr.Reason(err)}
	}
	return &found
}
