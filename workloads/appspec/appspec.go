// Package appspec has what clients and nodes exchange about an application: its manifest, requests and views.
// It does no I/O, and builds for every system.
package appspec

import (
	"regexp"
	"time"

	"yr/pkg/yr"
)

// ID names an application.
type ID struct {
	Tenant yr.Tenant `json:"tenant"`
	Name   string    `json:"name"`
}

// IntentsPrefix and TENANT/NAME are the key of a record that exists while a release is being started or undone.
const IntentsPrefix = "applications/intents/"

// MaxName limits the length of an application's name.
const MaxName = 40

// MaxSecretBytes limits the names and values of all secrets together.
const MaxSecretBytes = 96 << 10

// ChangeTimeout limits a release, including the wait for other releases and the installation of packages.
const ChangeTimeout = 30 * time.Minute

var (
	applicationName = regexp.MustCompile(`^[a-z](-?[a-z0-9])*$`)
	tenantName      = regexp.MustCompile(`^[A-Za-z0-9][\w.@-]*$`)
)

// Check validates both names.
func (id ID) Check() error {
	if len(id.Name) > MaxName || !applicationName.MatchString(id.Name) {
		return yr.E("application", yr.ParamInvalid, "the name is %.60q; set name in [tool.yr], or give --name, "+
			"with up to %d lowercase letters, digits and single hyphens, and a letter first", id.Name, MaxName)
	}
	if len(id.Tenant) > 128 || !tenantName.MatchString(string(id.Tenant)) {
		return yr.E("application "+id.Name, yr.ParamInvalid,
			"the tenant is %.40q; up to 128 letters, digits and _.@- are possible", id.Tenant)
	}
	return nil
}

// Request asks for a release.
type Request struct {
	Manifest
	// Variables override those of the manifest and the stored secrets. They are treated like secrets.
	Variables   map[string]string `json:"variables,omitempty"`
	Description string            `json:"description,omitempty"`
	// StrictClasses refuses the release if stored values may not fit its classes. Otherwise that is a warning.
	// If it is nil, the edition decides.
	StrictClasses *bool `json:"strict_classes,omitempty"`
	// AllowServerErrors releases a web application that fails at /, although the running release does not.
	AllowServerErrors bool `json:"allow_server_errors,omitempty"`
	// Upgrade installs the newest versions that the requirements allow, although the requirements are unchanged.
	Upgrade bool `json:"upgrade,omitempty"`
	// UsesAppData says that a Python file of the package names $YR_APP_DATA.
	UsesAppData bool `json:"-"`

	By     string `json:"-"` // who asks
	DryRun bool   `json:"-"` // load the release and compare it, and release nothing
	// Progress receives the output of the build and the release command. It may be nil.
	Progress func(text string) `json:"-"`
}

// Outcome is the result of a release, a dry run or a rollback.
type Outcome struct {
	Application View         `json:"application"`
	Changes     []Difference `json:"changes"`
	Warnings    []string     `json:"warnings"`
	DryRun      *DryRun      `json:"dry_run,omitempty"`

	PreviousPackage string `json:"-"` // empty for a first release
}

// DryRun says what a dry run has found out.
type DryRun struct {
	Checked   []string `json:"checked,omitempty"`   // the steps that have passed
	Unchecked []string `json:"unchecked,omitempty"` // the steps that only a real release has
	// Failed has the steps that have failed with placeholders, and their errors. They may pass with the real secrets.
	Failed       []string `json:"failed,omitempty"`
	Placeholders []string `json:"placeholders,omitempty"` // the names of the secrets that the code did not get
	Caution      string   `json:"caution,omitempty"`      // says that the code has had the real secrets
}

// Difference is something that a release adds, changes or removes.
type Difference struct {
	Action string `json:"action"` // add, change or remove
	Kind   string `json:"kind"`   // such as service or task
	Name   string `json:"name,omitempty"`
	Detail string `json:"detail,omitempty"` // the settings that change, without values of variables
}

// SecretChanges are applied together or not at all.
type SecretChanges struct {
	Set    map[string]string `json:"set,omitempty"`
	Delete []string          `json:"delete,omitempty"`
}

// Rollback is the body of a rollback.
type Rollback struct {
	To          int  `json:"to,omitempty"`           // the default is the release before the current one
	WithSecrets bool `json:"with_secrets,omitempty"` // also restore the secrets that the release had
}
