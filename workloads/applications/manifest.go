package applications

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/images"
	"yr/pkg/pyversion"
	"yr/pkg/yr"
	"yr/workloads/parts"
)

// Manifest declares a release.
type Manifest struct {
	Package string `json:"package"` // the URI of the upload
	// DataDigest identifies the upload's files other than Python modules. If it is empty, they count as changed.
	DataDigest  string   `json:"data_digest,omitempty"`
	ImportPaths []string `json:"import_paths,omitempty"` // relative to the upload's root
	Runtime     string   `json:"runtime,omitempty"`      // such as python3.12
	Python      string   `json:"python,omitempty"`       // the allowed versions, such as >=3.11
	Pip         []string `json:"pip,omitempty"`
	Locked      []string `json:"locked,omitempty"` // NAME==VERSION of the packages in Pip's locked files, for the differences

	Build   string `json:"build,omitempty"`   // a line for the shell; its files replace Package
	Release string `json:"release,omitempty"` // a line for the shell, which runs before the services start

	Options parts.Options `json:"options,omitzero"`  // the image and variables of all parts, and their default resources
	Secrets []string      `json:"secrets,omitempty"` // names
	// CurrentSecrets gives the values of this release's secrets to the tasks of earlier releases too.
	CurrentSecrets bool `json:"current_secrets,omitempty"`

	// Lasting are the paths in the project whose files outlive releases. LastingNode has them; if empty, yr chooses.
	Lasting     []string `json:"lasting,omitempty"`
	LastingNode yr.Node  `json:"lasting_node,omitempty"`

	Services  []Service        `json:"services,omitempty"`
	Entries   []parts.Entry    `json:"entries,omitempty"`
	Schedules []parts.Schedule `json:"schedules,omitempty"`
}

// Service declares a handler, a web application or a command.
type Service struct {
	Name     string        `json:"name"`
	Handler  string        `json:"handler,omitempty"` // MODULE.OBJECT
	Hosts    []string      `json:"hosts,omitempty"`
	Settings yr.Service    `json:"settings,omitzero"`
	Options  parts.Options `json:"options,omitzero"`
}

var (
	variableName     = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	reservedVariable = regexp.MustCompile(`^YR_(APPLICATION$|RELEASE($|_)|SECRETS_ID$)`)
)

// HasCommands reports whether the release has a build or a release command.
func (m *Manifest) HasCommands() bool { return m.Build != "" || m.Release != "" }

// HasImage reports whether any part runs in an image.
func (m *Manifest) HasImage() bool {
	return slices.ContainsFunc(m.allOptions(), func(o *parts.Options) bool { return o.Image != "" })
}

func (m *Manifest) check() error {
	switch {
	case len(m.Services)+len(m.Entries)+len(m.Schedules) == 0:
		return fmt.Errorf("it declares nothing; add modules to [tool.yr], or a table [tool.yr.services.NAME]")
	case len(m.Services) > MaxServices:
		return fmt.Errorf("it has %d services, and at most %d are possible", len(m.Services), MaxServices)
	}
	for i, s := range m.Services {
		if slices.ContainsFunc(m.Services[:i], func(other Service) bool { return other.Name == s.Name }) {
			return fmt.Errorf("two services are called %.60q; rename one", s.Name)
		}
	}
	if _, err := pyversion.Parse(m.Python); err != nil {
		return err
	}
	if err := m.checkVariableSizes(); err != nil {
		return err
	}
	for _, dir := range m.ImportPaths {
		if !filepath.IsLocal(dir) || strings.Contains(dir, ":") {
			return fmt.Errorf("the import path %.100q must be inside the upload, and have no colon", dir)
		}
	}
	for _, name := range m.Secrets {
		if err := checkVariables(map[string]string{name: ""}); err != nil {
			return err
		}
	}
	for _, o := range m.allOptions() {
		if err := checkVariables(o.Env); err != nil {
			return err
		}
		for _, name := range m.Secrets {
			if _, both := o.Env[name]; both {
				return fmt.Errorf("%s is both in env and in secrets; remove one", name)
			}
		}
	}
	return nil
}

// checkVariableSizes measures JSON, because a service also gets all its variables as JSON in a single variable.
func (m *Manifest) checkVariableSizes() error {
	size := func(o *parts.Options) int {
		text, _ := json.Marshal(merged(m.Options.Env, o.Env))
		return len(text)
	}
	const advice = "move long values to files or secrets"
	total := 0
	for _, s := range m.Services {
		if size(&s.Options) > MaxVariableBytes {
			return fmt.Errorf("env of service %s has %d bytes as JSON, and at most %d are possible; %s",
				s.Name, size(&s.Options), MaxVariableBytes, advice)
		}
		total += size(&s.Options)
	}
	if total > maxAllVariableBytes {
		return fmt.Errorf("env has %d bytes for all services together, and at most %d are possible; %s",
			total, maxAllVariableBytes, advice)
	}
	return nil
}

// checkVariables quotes no invalid name, which may be a misplaced secret.
func checkVariables(env map[string]string) error {
	for name, value := range env {
		switch {
		case !variableName.MatchString(name):
			return fmt.Errorf("the name of a variable or secret is invalid; use letters, digits and _, and no digit first")
		case reservedVariable.MatchString(name):
			return fmt.Errorf("yr sets the variable %s itself; leave it out", name)
		case strings.ContainsRune(value, 0):
			return fmt.Errorf("the value of %s has a NUL byte, which no variable can hold; encode it, for example in base64", name)
		}
	}
	return nil
}

// allOptions returns the options of the application and of each part.
func (m *Manifest) allOptions() []*parts.Options {
	all := []*parts.Options{&m.Options}
	for i := range m.Services {
		all = append(all, &m.Services[i].Options)
	}
	for i := range m.Entries {
		all = append(all, &m.Entries[i].Options)
	}
	return all
}

// pinImages adds digests to the images, so that a rollback gets the same ones.
func (m *Manifest) pinImages(ctx context.Context) (err error) {
	for _, o := range m.allOptions() {
		if o.Image, err = images.Pin(ctx, o.Image); err != nil {
			return err
		}
	}
	return nil
}

// withDefaults fills in the resources that a part does not name.
func (m *Manifest) withDefaults(o parts.Options) parts.Options {
	o.CPU, o.Memory = cmp.Or(o.CPU, m.Options.CPU), cmp.Or(o.Memory, m.Options.Memory)
	if o.Resources == nil {
		o.Resources = m.Options.Resources
	}
	return o
}

// merged returns a new map, in which the entries of overrides replace those of base.
func merged[V any](base, overrides map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, base)
	maps.Copy(all, overrides)
	return all
}
