package appspec

import (
	"fmt"
	"time"

	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// The states of an application.
const (
	StateReady     = "ready"
	StateSwitching = "switching" // a release is being started, or undone
	StateRemoving  = "removing"
)

// StateDegraded replaces StateReady while an application has problems.
const StateDegraded = "degraded"

// View shows an application with its current release.
type View struct {
	Name    string      `json:"name"`
	Tenant  yr.Tenant   `json:"tenant"`
	State   string      `json:"state"`
	Release ReleaseView `json:"release"`

	Edition edition.Edition `json:"edition,omitempty"` // of the current release

	Problems []string      `json:"problems,omitempty"` // why it is degraded
	Triggers []TriggerView `json:"triggers,omitempty"`

	Remaining *tasks.Remaining `json:"remaining,omitempty"` // not in lists and dry runs
	Packages  []string         `json:"packages,omitempty"`  // NAME==VERSION with a comment; only when it is shown alone
}

// AddProblems completes a view with what is wrong with services, by their URNs.
func (v *View) AddProblems(problems map[string]string) {
	for _, s := range v.Release.Services {
		if problem := problems[s.URN]; problem != "" {
			v.Problems = append(v.Problems, fmt.Sprintf("service %s: %s; see `yr logs %s/%s`", s.Name, problem, v.Name, s.Name))
		}
	}
	if len(v.Problems) > 0 && v.State == StateReady {
		v.State = StateDegraded
	}
}

// ReleaseView shows a release. It has the names of variables and secrets, and never their values.
type ReleaseView struct {
	Number      int       `json:"number"`
	Created     time.Time `json:"created"`
	By          string    `json:"by"` // the name or ID of a tenant's token, or "admin"
	Description string    `json:"description,omitempty"`
	RollbackOf  int       `json:"rollback_of,omitempty"` // the release that this one copies
	Package     string    `json:"package"`
	Image       string    `json:"image,omitempty"`

	Edition edition.Edition `json:"edition,omitempty"` // empty if the release names none

	Lasting     []string `json:"lasting,omitempty"`
	LastingNode yr.Node  `json:"lasting_node,omitempty"`

	Variables []string       `json:"variables"`
	Secrets   []string       `json:"secrets"`
	Services  []ServiceView  `json:"services"`
	Tasks     []string       `json:"tasks"`
	Schedules []ScheduleView `json:"schedules"`
	Actors    []string       `json:"actors"`
}

// Attempt is a deployment or rollback, with the end of its output.
type Attempt struct {
	Number     int       `json:"number"` // that the release has got, or would have got
	Created    time.Time `json:"created"`
	By         string    `json:"by"`
	RollbackOf int       `json:"rollback_of,omitempty"`
	Output     string    `json:"output,omitempty"`
	Refusal    string    `json:"refusal,omitempty"` // the error; empty if it was released
}

// ServiceView shows a service. Interface and URL are those of the service that is registered now.
type ServiceView struct {
	Name      string `json:"name"`
	URN       string `json:"urn"`
	Public    bool   `json:"public"`
	Interface string `json:"interface,omitempty"`
	URL       string `json:"url,omitempty"`
}

// ScheduleView shows a schedule as it was declared.
type ScheduleView struct {
	Name string `json:"name"`
	Task string `json:"task"`
	Cron string `json:"cron"`
}

// SecretView shows a secret without its value.
type SecretView struct {
	Name    string    `json:"name"`
	Updated time.Time `json:"updated"`
}
