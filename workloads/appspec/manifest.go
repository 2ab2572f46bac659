package appspec

import (
	"cmp"
	"slices"
	"strings"

	"yr/pkg/edition"
	"yr/pkg/yr"
)

// Manifest declares a release.
type Manifest struct {
	// Edition chooses the defaults of the release and of all its workers and commands.
	Edition edition.Edition `json:"edition,omitempty"`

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

	Options Options  `json:"options,omitzero"`  // the image and variables of all parts, and their default resources
	Secrets []string `json:"secrets,omitempty"` // names
	// CurrentSecrets gives the values of this release's secrets to the tasks of earlier releases too.
	// If it is nil, the edition decides.
	CurrentSecrets *bool `json:"current_secrets,omitempty"`

	// Lasting are the paths in the project whose files outlive releases. LastingNode has them; if empty, yr chooses.
	Lasting     []string `json:"lasting,omitempty"`
	LastingNode yr.Node  `json:"lasting_node,omitempty"`

	Services  []Service  `json:"services,omitempty"`
	Entries   []Entry    `json:"entries,omitempty"`
	Schedules []Schedule `json:"schedules,omitempty"`
	Triggers  []Trigger  `json:"triggers,omitempty"`
}

// Service declares a handler, a web application or a command.
type Service struct {
	Name     string     `json:"name"`
	Handler  string     `json:"handler,omitempty"` // MODULE.OBJECT
	Hosts    []string   `json:"hosts,omitempty"`
	Settings yr.Service `json:"settings,omitzero"`
	Options  Options    `json:"options,omitzero"`

	StartEarly bool `json:"start_early,omitempty"` // a worker does not wait for the checks of the other services
}

// HasCurrentSecrets returns CurrentSecrets, or the edition's default.
func (m *Manifest) HasCurrentSecrets() bool {
	if m.CurrentSecrets != nil {
		return *m.CurrentSecrets
	}
	return m.Edition.Has(edition.CurrentSecrets)
}

// HasCommands reports whether the release has a build or a release command.
func (m *Manifest) HasCommands() bool { return m.Build != "" || m.Release != "" }

// HasImage reports whether any part runs in an image.
func (m *Manifest) HasImage() bool {
	return slices.ContainsFunc(m.AllOptions(), func(o *Options) bool { return o.Image != "" })
}

// HasSamePackages reports whether both releases ask for the same Python and packages.
func (m *Manifest) HasSamePackages(other *Manifest) bool {
	return m.Python == other.Python && slices.Equal(m.Pip, other.Pip)
}

// AllOptions returns the options of the application and of each part.
func (m *Manifest) AllOptions() []*Options {
	all := []*Options{&m.Options}
	for i := range m.Services {
		all = append(all, &m.Services[i].Options)
	}
	for i := range m.Entries {
		all = append(all, &m.Entries[i].Options)
	}
	return all
}

// WithDefaults fills in the resources that a part does not name.
func (m *Manifest) WithDefaults(o Options) Options {
	o.CPU, o.Memory = cmp.Or(o.CPU, m.Options.CPU), cmp.Or(o.Memory, m.Options.Memory)
	if o.Resources == nil {
		o.Resources = m.Options.Resources
	}
	return o
}

// IsLasting reports whether a file of the upload outlives releases.
func (m *Manifest) IsLasting(file string) bool { return Overlaps(m.Lasting, file) }

// Overlaps reports whether path is inside one of paths, or contains one.
func Overlaps(paths []string, path string) bool {
	return slices.ContainsFunc(paths, func(other string) bool { return IsWithin(other, path) || IsWithin(path, other) })
}

// IsWithin reports whether the first path is the second one, or inside it.
func IsWithin(path, outer string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(outer, "/")+"/")
}
