package tasks

import (
	"cmp"
	"slices"
	"strings"
)

// Move is a request to continue invocations of one function with another version.
type Move struct {
	IDs    []ID   `json:"ids"`
	To     string `json:"to"`      // a version; empty means the latest
	DryRun bool   `json:"dry_run"` // only replay the journals
	Force  bool   `json:"force"`   // skip the replay
}

// Moved is the result of a Move for one invocation.
type Moved struct {
	ID      ID     `json:"id"`
	Version string `json:"version"`
	Error   string `json:"error,omitempty"` // why the invocation was not moved
}

// ReleaseVariable is the environment variable with the number of an application's release.
const ReleaseVariable = "YR_RELEASE"

// Remaining lists the open tasks of an application that do not run its current release.
type Remaining struct {
	Current string      `json:"current"` // the version of the current release
	Tasks   []OpenTasks `json:"tasks"`
	Error   string      `json:"error,omitempty"` // why the tasks could not be counted
}

// OpenTasks counts the waiting and running tasks of one function in one version.
type OpenTasks struct {
	Release  int    `json:"release"` // 0 for a version of a script
	Version  string `json:"version"`
	Function string `json:"function"`
	Count    int    `json:"count"`
}

// Queue returns the queue whose workers run the invocation.
func (v *Invocation) Queue() Queue { return cmp.Or(v.Moved, v.ID.Queue()) }

// Move switches the invocation to the queue of another version of its function.
func (v *Invocation) Move(to Queue) error {
	if v.State == Running || v.State == Succeeded {
		return ErrNoMove
	}
	v.Moved = to
	return nil
}

// CheckUnfinishedSteps refuses a move after which an unfinished step would run again under other rules.
func (v *Invocation) CheckUnfinishedSteps(from, to *Function) error {
	mayBeInStep := len(v.Attempts) > 0 && !v.Asleep()
	if from.Edition() != to.Edition() && mayBeInStep {
		return Invalid("the task has edition %s and the new code has %s, so the inner steps of an unfinished step may run "+
			"again with new keys; check their effects, and then move the task with --force", from.Edition(), to.Edition())
	}
	if to.Policy.NestedSteps && !from.Policy.NestedSteps && mayBeInStep {
		return Invalid("the new code has nested_steps, so the inner steps of an unfinished step would run again " +
			"with new keys; check their effects, and then move the task with --force")
	}
	return nil
}

// Pause pauses or resumes the invocation. A running attempt continues until it sleeps or ends.
func (v *Invocation) Pause(paused bool) error {
	if v.Ended != 0 {
		return ErrEnded
	}
	v.Paused = paused
	return nil
}

// Warn adds a warning, unless it is a duplicate or MaxWarnings is reached.
func (v *Invocation) Warn(text string) {
	text = Preview(text)
	if len(v.Warnings) < MaxWarnings && !slices.Contains(v.Warnings, text) {
		v.Warnings = append(slices.Clip(v.Warnings), text)
	}
}

// Preview truncates a text for display to MaxPreview bytes of UTF-8.
func Preview(text string) string { return strings.ToValidUTF8(text[:min(len(text), MaxPreview)], "?") }
