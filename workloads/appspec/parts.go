package appspec

// The tasks, actor classes and schedules that a manifest names.

import "encoding/json"

// Entry names tasks and actor classes. Its options, unless they are zero, replace those in the code.
type Entry struct {
	Name string `json:"name"` // "module" or "module:name"
	Options
}

// Options are the requirements of a part's workers.
type Options struct {
	CPU       float64            `json:"cpu,omitempty"`      // millicores
	Memory    float64            `json:"memory,omitempty"`   // MB
	Resources map[string]float64 `json:"resources,omitzero"` // if empty and not nil, no default applies
	Image     string             `json:"image,omitempty"`
	Env       map[string]string  `json:"env,omitempty"`
	Processes int                `json:"processes,omitempty"` // of an actor class, on each node
}

// Schedule starts a task at the times of a cron expression.
type Schedule struct {
	Name   string          `json:"name"`
	Task   string          `json:"task"` // a task's name; in a Source also "module:name"
	Cron   string          `json:"cron"`
	Args   json.RawMessage `json:"args,omitempty"`   // a list
	Kwargs json.RawMessage `json:"kwargs,omitempty"` // an object

	// A Description has these instead of Args and Kwargs.
	Input     []byte `json:"input,omitempty"`
	Arguments string `json:"arguments,omitempty"` // Input in readable form
}
