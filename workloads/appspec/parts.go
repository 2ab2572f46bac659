package appspec

// The tasks, actor classes and schedules that a manifest names.

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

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

	Overlap *bool `json:"overlap,omitempty"` // see tasks.Schedule
	// Command is a line for the shell, in place of Task. A Description has a task for it, with the schedule's name.
	Command string `json:"command,omitempty"`
	Timeout int    `json:"timeout,omitempty"` // of Command, in seconds; 0 means none

	// A Description has these instead of Args and Kwargs.
	Input     []byte `json:"input,omitempty"`
	Arguments string `json:"arguments,omitempty"` // Input in readable form
}

const maxScheduleCommand = 4096 // bytes

// Check refuses keys that do not go together.
func (s *Schedule) Check() error {
	switch {
	case s.Command == "" && s.Timeout != 0:
		return errors.New("timeout describes a command; give a task its timeout in @yr.task")
	case s.Command != "" && len(s.Task)+len(s.Args)+len(s.Kwargs) > 0:
		return errors.New("command excludes task, args and kwargs; remove those or the command")
	case len(s.Command) > maxScheduleCommand || strings.ContainsRune(s.Command, 0):
		return fmt.Errorf("command has at most %d bytes, and no NUL; move it to a script", maxScheduleCommand)
	}
	return nil
}
