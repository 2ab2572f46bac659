package applications

// Installs a release's packages before its code runs, and stores their versions and hashes as a snapshot.

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/packages"
	"yr/pkg/pins"
	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/jobs"
	"yr/workloads/pool"
)

// environment is a set of packages. Parts have different ones if they have their own image or web server.
type environment struct {
	image string
	pip   []string
}

func (e environment) key() string { return pins.Key(e.image, e.pip) }

// pinned has the lines of pins, by the key of their environment.
type pinned = map[string]string

func linesOf(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

// environments returns those that are known so far. Loading the code can add more.
func (r *release) environments() (all []environment) {
	m := &r.Manifest
	add := func(image string, pip []string) {
		if len(pip) > 0 {
			all = append(all, environment{cmp.Or(image, m.Options.Image), pip})
		}
	}
	if m.HasCommands() || len(m.Entries)+len(m.Schedules) > 0 {
		add("", m.Pip)
	}
	for _, s := range m.Services {
		add(s.Options.Image, m.Pip)
		add(s.Options.Image, slices.Concat(m.Pip, r.ServerPackages[s.Name]))
	}
	for _, task := range r.Parts.Tasks {
		add(task.Image, m.Pip)
	}
	for _, actor := range r.Parts.Actors {
		add(actor.Image, m.Pip)
	}
	return all
}

var (
	remoteURL = regexp.MustCompile(`\b(https?|ssh)://\S+|^` + packages.Locked + `.*`)
	// localInput matches a path or a variable, whose content may change while the line stays the same.
	localInput = regexp.MustCompile(`/|\$\{|^\s*(\.|(-[ef]|--editable|--find-links)[\s=]*[^\s=])|\.(whl|zip|gz)\b`)
)

func hasLocalInput(line string) bool {
	return localInput.MatchString(remoteURL.ReplaceAllString(line, ""))
}

// install gives the next release the old one's packages if it asks for the same, and otherwise installs new ones.
func (r *rollout) install(ctx context.Context, upgrade bool) (err error) {
	old, next, m := r.old, r.next, &r.next.Manifest
	next.Installer = cmp.Or(strings.TrimSuffix(old.Installer, pins.WithServer), "1")
	if upgrade {
		next.Installer = rand.Text() // no node has an environment with this value
	}
	if len(m.Pip) > 0 && slices.ContainsFunc(m.Services, func(s appspec.Service) bool { return s.Handler != "" }) {
		next.Installer += pins.WithServer
	}
	if old.Manifest.HasSamePackages(m) && (old.Installer == next.Installer || len(m.Pip) == 0) {
		next.ServerPackages = old.ServerPackages // saves the worker that would find them missing
	}
	if r.oldPins, err = r.store.snapshot(ctx, r.id.Tenant, old.Pins); err != nil {
		return err
	}
	r.keepsPins = old.Installer == next.Installer && old.Manifest.HasSamePackages(m) &&
		old.Manifest.Runtime == m.Runtime && !slices.ContainsFunc(m.Pip, hasLocalInput)
	r.newPins = pinned{}
	return r.pin(ctx)
}

// pin records the environments of the next release that have no record yet.
func (r *rollout) pin(ctx context.Context) (err error) {
	before := len(r.newPins)
	for _, e := range r.next.environments() {
		if _, done := r.newPins[e.key()]; done {
			continue
		}
		if r.newPins[e.key()], err = r.pinsOf(ctx, e); err != nil {
			return err
		}
	}
	switch {
	case len(r.newPins) == before:
	case maps.Equal(r.newPins, r.oldPins):
		r.next.Pins = r.old.Pins
	default:
		r.next.Pins, err = r.storePins(ctx, r.newPins)
	}
	return err
}

// storePins returns the ID of a new snapshot. CollectSnapshots deletes it unless a release names it.
func (r *rollout) storePins(ctx context.Context, all pinned) (string, error) {
	id := r.id.newSnapshot()
	record := put(snapshotKey(r.id.Tenant, id), all)
	if len(record.Value) > pins.MaxBytes {
		return "", r.id.errorf(yr.ParamInvalid, "the list of its packages is above %d KiB; use a lock file", pins.MaxBytes>>10)
	}
	return id, r.write(ctx, record)
}

func (r *rollout) pinsOf(ctx context.Context, e environment) (string, error) {
	var kept []string
	if old := r.oldPins[e.key()]; r.keepsPins && old != "" {
		// An operator who upgrades a package of the node's own Python expects the next release to use it.
		kept = slices.DeleteFunc(linesOf(old), pins.IsInherited)
		if len(kept) == len(linesOf(old)) || e.image != "" {
			return old, nil
		}
	}
	asking := *r.next
	asking.Pins, asking.Manifest.Options.Image, asking.Manifest.Pip = "", e.image, slices.Clone(e.pip)
	for _, pin := range kept {
		asking.Manifest.Pip = append(asking.Manifest.Pip, packages.Constraint+pin)
	}
	text, err := r.readRecord(ctx, &asking)
	if err != nil {
		reason := strings.NewReplacer("create yr._job_driver.Driver: ", "", "runtime_env: ", "").Replace(err.Error())
		return "", yr.E("install the packages", yr.CodeOf(err), "%s", reason)
	}
	var record pins.Record
	if json.Unmarshal(text, &record) != nil {
		r.notef("the versions of its packages are not recorded, so other nodes and a restore may get newer ones; " +
			"upgrade all nodes to yr 0.5.0, and deploy again")
		return "", nil //nolint:nilerr // a node of 0.4.0 writes no record
	}
	return strings.Join(record.Pins, "\n") + "\n", nil
}

// hiddenProgress matches the installer's lines that show no progress. Its command may also have credentials.
var hiddenProgress = regexp.MustCompile(`^($|pip install|Looking in|Requirement already|Successfully|ERROR|Can't uninstall)`)

// readRecord starts a worker of a release, and returns the pins.Record of its environment as JSON, if there is one.
func (r *rollout) readRecord(ctx context.Context, of *release) (text []byte, _ error) {
	last := ""
	ctx = pool.WithProgress(ctx, func(line string) {
		shown := "" // an empty text keeps proxies from closing the connection
		if line != last && !hiddenProgress.MatchString(line) {
			last, shown = line, fmt.Sprintf("packages: %.100s\n", redact(line, r.newValues))
		}
		r.show(shown)
	})
	script := fmt.Sprintf("import sys; print(open(sys.prefix + '/%s').read())", pins.File)
	command := jobs.Command{Argv: []string{"python", "-Ic", script}}
	_, err := r.runIn(ctx, of, checkSequence, command, func(_ string, out jobs.Output) error {
		if len(text) < pins.MaxBytes {
			text = append(text, out.Stdout...)
		}
		return nil
	})
	return text, err
}

// allPins returns the pins of all environments, sorted by name.
func allPins(of pinned) []string {
	return sortedSet(linesOf(strings.Join(slices.Collect(maps.Values(of)), "")))
}

// changedVersions lists the packages that both releases have in different versions.
func (r *rollout) changedVersions() (changes []appspec.Difference) {
	versions := func(of pinned) map[string]string {
		found := map[string]string{}
		for _, pin := range allPins(of) {
			name, version := pins.Version(pin)
			found[name] = version
		}
		return found
	}
	before := versions(r.oldPins)
	for name, now := range versions(r.newPins) {
		if was := before[name]; was != "" && was != now {
			changes = append(changes, appspec.Difference{Action: "change", Kind: "package", Name: name, Detail: was + " -> " + now})
		}
	}
	return changes
}

// Installed returns the packages of the current release: those of its lock file, and its pins.
func (a *Applications) Installed(ctx context.Context, id ID) ([]string, error) {
	_, current, err := a.store.current(ctx, id)
	if err != nil {
		return nil, err
	}
	stored, err := a.store.snapshot(ctx, id.Tenant, current.Pins)
	return slices.Concat(current.Manifest.Locked, allPins(stored)), err
}
