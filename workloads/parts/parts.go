// Package parts describes the tasks, schedules and actor classes of an application's release, and finds them by
// importing the release's modules in a worker. Package gateway/parts makes them current.
package parts

import (
	"maps"
	"strconv"
	"strings"

	"yr/pkg/yr"
	"yr/workloads/actors/workers"
	"yr/workloads/appspec"
	"yr/workloads/tasks"
)

// Source is the code and the environment that all parts of a release share.
type Source struct {
	Tenant      yr.Tenant
	Application string // has no "." or "@"; it names the task project, and prefixes actor classes and topics
	// Sequence grows with every switch of the application, also with a rollback and across a removal. It is 0 while
	// the release is only being checked.
	Sequence int64

	Package     string   // the URI of the upload
	ImportPaths []string // relative to the upload's root, which is always searched
	Runtime     string   // such as "python3.12"; empty for the node's default
	Pip         []string
	Image       string            // pinned
	RuntimeEnv  map[string]any    // further keys of the workers' runtime_env
	Env         map[string]string // the user's variables and secrets

	CurrentSecrets bool // the tasks of earlier releases get this release's secrets

	Defaults  appspec.Options // for what neither a part's code nor its entry sets
	Entries   []appspec.Entry
	Schedules []appspec.Schedule // in addition to those of decorators
}

// Description is what a release's modules declare, sorted by name. Store it encrypted, because Options.Env has values.
type Description struct {
	Tasks     []Task             `json:"tasks,omitempty"`
	Schedules []appspec.Schedule `json:"schedules,omitempty"`
	Actors    []Actor            `json:"actors,omitempty"`
	Warnings  []string           `json:"warnings,omitempty"`

	Classes Classes `json:"classes,omitzero"` // nil if 0.3.0 has loaded the release
	// Renamed has the results of Classes.Renamed for all releases so far, and AnyField if a result is unknown.
	Renamed []string `json:"renamed,omitempty"`
}

// AnyField stands for all names in Description.Renamed.
const AnyField = "*"

// IsEmpty reports whether the release has neither tasks nor actors.
func (d *Description) IsEmpty() bool { return len(d.Tasks)+len(d.Actors) == 0 }

// Task is a task function.
type Task struct {
	Name   string       `json:"name"`
	Entry  string       `json:"entry"` // "module:name"
	Policy tasks.Policy `json:"policy"`
	appspec.Options
}

// Actor is an actor class.
type Actor struct {
	workers.Class
	Entry string `json:"entry"` // "module:name"
	appspec.Options
}

// Stored counts the data that is deleted with an application.
type Stored struct {
	Tasks     int `json:"tasks"`      // including those that have ended; counted up to MaxCount
	OpenTasks int `json:"open_tasks"` // waiting or running
	Actors    int `json:"actors"`     // counted up to MaxCount

	HasProject bool `json:"-"` // a task project has the application's name
}

// MaxCount is the number at which counting stops.
const MaxCount = 10_000

// Variables returns the environment variables of every worker of a release, including its services.
// agent/launch/workdir.go and sdk/python/yr/_programs/release.py read those that are not the user's.
func (s *Source) Variables(d Description) map[string]string {
	var classes []string
	for _, actor := range d.Actors {
		classes = append(classes, actor.Name)
	}
	env := map[string]string{}
	maps.Copy(env, s.Env)
	env["YR_APPLICATION"] = s.Application
	env["YR_RELEASE_SEQUENCE"] = strconv.FormatInt(s.Sequence, 10)
	env["YR_RELEASE_PACKAGE"] = s.Package
	env["YR_RELEASE_PATHS"] = strings.Join(s.ImportPaths, ":")
	env["YR_RELEASE_ACTORS"] = strings.Join(classes, ",")
	return env
}
