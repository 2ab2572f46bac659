package applications

// A release's triggers are checked before anything starts, and change in its last transaction. So a refused release
// has consumed nothing.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/parts"
	"yr/workloads/triggers"
)

func checkTriggerNames(all []appspec.Trigger) error {
	if len(all) > appspec.MaxTriggers {
		return fmt.Errorf("it has %d triggers, and at most %d are possible", len(all), appspec.MaxTriggers)
	}
	for i, t := range all {
		if slices.ContainsFunc(all[:i], func(other appspec.Trigger) bool { return other.Name == t.Name }) {
			return fmt.Errorf("two triggers are called %.60q; rename one", t.Name)
		}
	}
	return nil
}

func (r *rollout) aboutTrigger(name string, err error) error {
	return r.id.errorf(yr.ParamInvalid, "trigger %.60s: %v", name, err)
}

// resolveTriggers gives the next release's triggers the values of their secrets.
func (r *rollout) resolveTriggers() error {
	m := &r.next.Manifest
	for _, t := range m.Triggers {
		spec, err := triggers.NewSpec(r.id.Tenant, r.id.Name, t, merged(m.Options.Env, r.newValues))
		if err != nil {
			return r.aboutTrigger(t.Name, err)
		}
		r.triggers = append(r.triggers, spec)
	}
	if len(r.triggers) == 0 {
		return nil
	}
	return r.opt.Triggers.Require()
}

// checkBrokers refuses a new address or password that does not work. For an unchanged one it only warns, because an
// outage of the broker must not block a release.
func (r *rollout) checkBrokers(ctx context.Context) error {
	failures := make([]error, len(r.triggers))
	var checking sync.WaitGroup
	for i := range r.triggers {
		checking.Go(func() { failures[i] = r.triggers[i].CheckBroker(ctx) })
	}
	checking.Wait()
	for i, failure := range failures {
		if failure == nil {
			continue
		}
		spec := &r.triggers[i]
		switch isUnchanged, err := r.opt.Triggers.HasSource(ctx, spec); {
		case err != nil:
			return err
		case !isUnchanged:
			return r.aboutTrigger(spec.ID.Name, failure)
		}
		r.notef("trigger %s: %v", spec.ID.Name, failure)
	}
	return nil
}

// bindTriggers checks that the loaded release has each trigger's task or method, and gives them their short names.
func (r *rollout) bindTriggers() (err error) {
	for i := range r.triggers {
		t := &r.triggers[i].Trigger
		if t.Task != "" {
			t.Task, err = findTask(&r.next.Parts, t.Task)
		}
		t.Sinks = slices.Clone(t.Sinks) // the manifest has the same slice
		for j := 0; j < len(t.Sinks) && err == nil; j++ {
			t.Sinks[j].Actor, err = findClass(&r.next.Parts, t.Sinks[j])
		}
		if err != nil {
			return r.aboutTrigger(t.Name, err)
		}
	}
	return nil
}

// isNamed reports whether given, which may be "module:name", means a part. The part's entry may be in another module
// that imports it.
func isNamed(given, name, entry string) bool {
	return given == name || given == entry || strings.HasSuffix(given, ":"+name)
}

func findTask(d *parts.Description, given string) (string, error) {
	for _, task := range d.Tasks {
		if isNamed(given, task.Name, task.Entry) {
			return task.Name, nil
		}
	}
	return "", fmt.Errorf("the release has no task %.100s; name it as MODULE:NAME, or add its module to modules", given)
}

func findClass(d *parts.Description, sink appspec.Sink) (string, error) {
	for _, class := range d.Actors {
		switch {
		case sink.System != "" || !isNamed(sink.Actor, class.Name, class.Entry):
		case slices.Contains(class.Actions, sink.Method):
			return class.Name, nil
		default:
			return "", fmt.Errorf("%s has no method %.100s; it has %s", class.Name, sink.Method, strings.Join(class.Actions, ", "))
		}
	}
	return "", fmt.Errorf("the release has no actor class %.100s; name it as MODULE:NAME, or add its module to modules", sink.Actor)
}

// addTriggers completes a view with the application's triggers and their errors.
func (a *Applications) addTriggers(ctx context.Context, v *appspec.View) (err error) {
	v.Triggers, err = a.opt.Triggers.List(ctx, v.Tenant, v.Name)
	for _, t := range v.Triggers {
		if t.Error != "" {
			v.State, v.Problems = appspec.StateDegraded, append(v.Problems, fmt.Sprintf("trigger %s: %s", t.Name, t.Error))
		}
	}
	return err
}
