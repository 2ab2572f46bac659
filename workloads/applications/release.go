package applications

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"yr/pkg/edition"
	"yr/pkg/pins"
	"yr/pkg/pyversion"
	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/parts"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// release is a manifest with what loading it has found. Its record has no value of a secret, and only bind changes it.
type release struct {
	ID
	Number      int       `json:"number"` // 0 for the empty release that precedes the first
	Created     time.Time `json:"created"`
	By          string    `json:"by,omitempty"`
	Description string    `json:"description,omitempty"`
	RollbackOf  int       `json:"rollback_of,omitempty"`

	Node        yr.Node `json:"node,omitempty"`          // has the lasting folders of this release or an earlier one
	Relocated   bool    `json:"relocated,omitempty"`     // a relocation or a restore has chosen Node
	UsesAppData bool    `json:"uses_app_data,omitempty"` // the code names $YR_APP_DATA

	Manifest appspec.Manifest  `json:"manifest"`
	Parts    parts.Description `json:"parts"`
	// ServerPackages are the requirements that web applications need in addition to Manifest.Pip, by service.
	ServerPackages map[string][]string `json:"server_packages,omitempty"`

	Installer string `json:"installer,omitempty"` // the value of pins.InstallerVariable
	Pins      string `json:"pins,omitempty"`      // identifies the snapshot with the versions and hashes of its packages

	Snapshot string   `json:"snapshot,omitempty"` // identifies the values of Manifest.Secrets and of Given
	Given    []string `json:"given,omitempty"`    // the variables that came with the request
}

// checkSequence is the sequence number of workers that only check a release. They run in a scratch directory.
const checkSequence = 0

func (r *release) source(sequence int64) parts.Source {
	m := &r.Manifest
	env := merged(m.Options.Env, map[string]string{tasks.ReleaseVariable: strconv.Itoa(r.Number)})
	r.addFileVariables(env)
	if r.Snapshot != "" {
		env[pool.SecretsVariable] = r.Snapshot
	}
	if r.Installer != "" {
		env[pins.InstallerVariable], env[pins.Variable] = r.Installer, r.Pins
	}
	if m.Edition != "" {
		env[edition.Variable] = string(m.Edition)
	}
	if m.Python != "" {
		env[pyversion.Variable] = m.Python
	}
	return parts.Source{
		Tenant: r.Tenant, Application: r.Name, Sequence: sequence, Package: m.Package, ImportPaths: m.ImportPaths,
		Runtime: m.Runtime, Pip: m.Pip, Image: m.Options.Image, Env: env, Entries: m.Entries, Schedules: m.Schedules,
		Defaults: m.WithDefaults(appspec.Options{}), CurrentSecrets: m.HasCurrentSecrets(),
	}
}

func (id ID) urn(service string) yr.URN {
	return yr.URN{Tenant: id.Tenant, Name: yr.ServiceName(id.Name, service)}.Draft()
}

// functions returns the services as the registry stores them, in the order of Manifest.Services.
func (r *release) functions(sequence int64) (all []*yr.Function) {
	m, source := &r.Manifest, r.source(sequence)
	for _, s := range m.Services {
		o := m.WithDefaults(s.Options)
		all = append(all, &yr.Function{
			URN: r.urn(s.Name).String(), Kind: yr.KindService, Application: r.Name,
			Runtime: cmp.Or(m.Runtime, "python3"), Handler: cmp.Or(s.Handler, "command"), Service: s.Settings, Hosts: s.Hosts,
			CPU: o.CPU, Memory: o.Memory, Resources: o.Resources, Environment: merged(source.Variables(r.Parts), o.Env),
			Package: m.Package, Pip: slices.Concat(m.Pip, r.ServerPackages[s.Name]), Image: cmp.Or(o.Image, m.Options.Image),
		})
	}
	return all
}

// readsSameFiles reports whether r's workers find what they need in a working directory that has the files of other.
func (r *release) readsSameFiles(other *release) bool {
	own := &r.Manifest
	hasCommand := slices.ContainsFunc(own.Services, func(s appspec.Service) bool { return s.Settings.Command != "" })
	sameData := own.DataDigest != "" && own.DataDigest == other.Manifest.DataDigest
	return own.Package == other.Manifest.Package || sameData && !hasCommand
}

func (r *release) warnings() []string {
	all := slices.Clone(r.Parts.Warnings)
	for _, o := range r.Manifest.AllOptions() {
		if warning := yr.CPUWarning(o.CPU); warning != "" {
			all = append(all, warning)
		}
	}
	return all
}
