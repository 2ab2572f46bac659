package applications

// What a dry run gives to the code in place of secrets, and what it says about its checks.

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"yr/pkg/edition"
	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// placeholderHost is in a domain that never resolves (RFC 2606).
const placeholderHost = "placeholder-for-a-secret.yr-dry-run.invalid"

var (
	urlScheme   = regexp.MustCompile(`^[a-z][a-z0-9+]*://`)
	numberValue = regexp.MustCompile(`^-?\d+(\.\d+)?$`)
	switchValue = regexp.MustCompile(`(?i)^(true|false|yes|no|on|off)$`)
)

// placeholder returns a value that settings can parse like the secret. It keeps only the kind, and a URL's scheme.
// An unset variable would not do: imports fail without it, or fall back to a default that may be a real database.
func placeholder(secret string) string {
	switch scheme := urlScheme.FindString(secret); {
	case secret == "":
		return ""
	case strings.HasPrefix(scheme, "sqlite"):
		return scheme + "/:memory:"
	case scheme != "":
		return scheme + "user:placeholder@" + placeholderHost + "/0"
	case numberValue.MatchString(secret):
		return "1"
	case switchValue.MatchString(secret):
		return "false"
	case strings.HasPrefix(secret, `{"`):
		return "{}"
	case strings.HasPrefix(secret, `["`):
		return "[]"
	}
	return placeholderHost
}

// dryRun collects the results of steps that run side by side.
type dryRun struct {
	mu sync.Mutex
	appspec.DryRun
}

// valuesForWorkers returns the content of the next release's snapshot.
func (r *rollout) valuesForWorkers() map[string]string {
	if r.dryRun == nil || len(r.newValues) == 0 {
		return r.newValues
	}
	names := slices.Sorted(maps.Keys(r.newValues))
	if !r.next.Manifest.Edition.Has(edition.DryRunSecrets) {
		r.dryRun.Caution = fmt.Sprintf("it has run the code with the real secrets %s, so it may have changed what they give access to%s",
			strings.Join(names, ", "), r.meetOldRule(edition.DryRunSecrets))
		return r.newValues
	}
	r.dryRun.Placeholders = names
	values := map[string]string{}
	for name, secret := range r.newValues {
		values[name] = placeholder(secret)
	}
	return values
}

// noteStep records the result of a step in a dry run, and returns the error that ends the release. A dry run goes on
// after a failure of code that had placeholders, because the real secrets might have prevented that failure.
func (r *rollout) noteStep(step string, err error) error {
	d := r.dryRun
	if d == nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case err == nil:
		d.Checked = append(d.Checked, step)
	case len(d.Placeholders) > 0 && slices.Contains([]yr.Code{yr.UserCodeLoad, yr.UserException}, codeOf(err)):
		d.Failed = append(d.Failed, step+": "+functions.WithProjectNames(redact(r.id.reason(err), r.newValues)))
	default:
		return err
	}
	return nil
}

// hasFailed reports whether a step of a dry run has failed, so that the release's parts may be unknown.
func (d *dryRun) hasFailed() bool { return d != nil && len(d.Failed) > 0 }

// explainInstallation adds to a failure that a private index may have lacked its token.
func (d *dryRun) explainInstallation(err error) error {
	if d == nil || len(d.Placeholders) == 0 {
		return err
	}
	return fmt.Errorf("%w\nNo code was checked. The dry run had placeholders for %s; if an index needs one of them, "+
		"put its credentials into ~/.netrc on the nodes", err, strings.Join(d.Placeholders, ", "))
}

// inspection names what Services.Inspect checks.
func inspection(f *yr.Function) string {
	if f.Service.Command != "" {
		return "the packages of service " + serviceName(f)
	}
	return "the import of service " + serviceName(f)
}

// report returns nil for a real release.
func (d *dryRun) report(m *appspec.Manifest) *appspec.DryRun {
	if d == nil {
		return nil
	}
	if m.Release != "" {
		d.Unchecked = append(d.Unchecked, "the release command")
	}
	for _, s := range m.Services {
		d.Unchecked = append(d.Unchecked, "the start and the health of service "+s.Name)
	}
	for _, s := range m.Schedules {
		if s.Command != "" {
			d.Unchecked = append(d.Unchecked, "the command of schedule "+s.Name)
		}
	}
	slices.Sort(d.Checked)
	slices.Sort(d.Failed)
	return &d.DryRun
}
