package applications

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/packages"
	"yr/workloads/appspec"
)

// kinds are the kinds of differences, in the order in which they are listed.
var kinds = []string{
	"code", "environment", "command", "package", "variable", "secret", "lasting", "service", "task", "schedule", "actor", "trigger",
}

type (
	item struct{ kind, name string }
	// fields are the settings of an item as JSON, by paths such as instances.min. The empty path is a value that is not shown.
	fields map[string]string
)

func (r *rollout) differences() []appspec.Difference {
	before, after := r.old.inventory(r.oldValues), r.next.inventory(r.newValues)
	all := append([]appspec.Difference{}, r.changedVersions()...)
	for it, now := range after {
		if was, existed := before[it]; !existed {
			all = append(all, appspec.Difference{Action: "add", Kind: it.kind, Name: it.name})
		} else if !maps.Equal(was, now) {
			detail := redact(redact(was.compare(now), r.newValues), r.oldValues)
			all = append(all, appspec.Difference{Action: "change", Kind: it.kind, Name: it.name, Detail: detail})
		}
	}
	for it := range before {
		if _, stays := after[it]; !stays {
			all = append(all, appspec.Difference{Action: "remove", Kind: it.kind, Name: it.name})
		}
	}
	slices.SortFunc(all, func(a, b appspec.Difference) int {
		return cmp.Or(slices.Index(kinds, a.Kind)-slices.Index(kinds, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// hiddenInRequirement matches the hashes of a requirement, and the credentials in a URL.
var hiddenInRequirement = regexp.MustCompile(`\s+--hash\S+|(://)[^/\s]*@`)

func (r *release) inventory(secrets map[string]string) map[item]fields {
	m, all := &r.Manifest, map[item]fields{}
	if r.Number == 0 {
		return all
	}
	all[item{kind: "code"}] = fields{"": m.Package}
	all[item{kind: "environment"}] = fieldsOf(map[string]any{
		"python": cmp.Or(m.Python, m.Runtime), "image": m.Options.Image, "paths": m.ImportPaths, "edition": m.Edition.String(),
	})
	for name, line := range map[string]string{"build": m.Build, "release": m.Release} {
		if line != "" {
			all[item{"command", name}] = fields{"": line}
		}
	}
	for _, line := range slices.Concat(m.Pip, m.Locked) {
		if !strings.HasPrefix(line, packages.Locked) {
			all[item{"package", hiddenInRequirement.ReplaceAllString(line, "$1")}] = fields{"": line}
		}
	}
	for name, value := range m.Options.Env {
		all[item{"variable", name}] = fields{"": value}
	}
	for name, value := range secrets {
		all[item{"secret", name}] = fields{"": value}
	}
	for _, path := range m.Lasting {
		all[item{"lasting", path}] = fields{"node": string(r.Node)}
	}
	for _, s := range m.Services {
		entry := map[string]any{"entry": s.Handler, "hosts": s.Hosts, "start_early": s.StartEarly}
		all[item{"service", s.Name}] = fieldsOf(entry, s.Settings.WithDefaults(), m.WithDefaults(s.Options))
	}
	for _, task := range r.Parts.Tasks {
		all[item{"task", task.Name}] = fieldsOf(task, m.WithDefaults(task.Options))
	}
	for _, s := range r.Parts.Schedules {
		s.Input = nil // Arguments is its readable form
		all[item{"schedule", s.Name}] = fieldsOf(s)
	}
	for _, actor := range r.Parts.Actors {
		all[item{"actor", actor.Name}] = fieldsOf(actor, m.WithDefaults(actor.Options))
	}
	for _, t := range m.Triggers {
		all[item{"trigger", t.Name}] = fieldsOf(t)
	}
	return all
}

func fieldsOf(objects ...any) fields {
	f := fields{}
	for _, object := range objects {
		text, _ := json.Marshal(object) // releases are stored as JSON
		f.add("", text)
	}
	return f
}

func (f fields) add(path string, value json.RawMessage) {
	var object map[string]json.RawMessage
	if json.Unmarshal(value, &object) != nil && string(value) != "[]" {
		f[path] = string(value)
	}
	for key, inner := range object {
		f.add(strings.TrimPrefix(path+"."+key, "."), inner)
	}
}

func (f fields) compare(next fields) string {
	var changed []string
	for _, path := range slices.Sorted(maps.Keys(merged(f, next))) {
		switch {
		case f[path] == next[path] || path == "":
		case strings.HasPrefix(path, "env."):
			changed = append(changed, path)
		default:
			changed = append(changed, fmt.Sprintf("%s %s -> %s", path, cmp.Or(f[path], "unset"), cmp.Or(next[path], "unset")))
		}
	}
	return strings.Join(changed, ", ")
}
