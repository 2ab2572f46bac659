package httpapi

// The requests and responses of durable tasks.

import (
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// TasksPath is the prefix of the routes of tasks. They limit the size of their own bodies.
const TasksPath = "/yr/v1/tasks"

// MaxTaskPage bounds the length of a TaskPage.
const MaxTaskPage = 1000

// TaskPage is a part of a list. Next is the `from` of the next one.
type TaskPage struct {
	Items []tasks.View `json:"items"`
	Next  tasks.ID     `json:"next,omitempty"`
}

// TaskLog is a part of what the attempts of a task have printed, and where the next part begins.
type TaskLog struct {
	Text    []byte `json:"text"` // empty: there is no more now
	Attempt int    `json:"attempt"`
	From    int    `json:"from"`
	Ended   bool   `json:"ended"` // the task has ended
}

// TaskQueue identifies the queue of a function's version.
type TaskQueue struct {
	Queue   tasks.Queue `json:"queue"`
	Version string      `json:"version"`
	Runner  string      `json:"runner"`

	InRelease bool `json:"in_release,omitempty"` // the version is that of ?release=, and need not be the latest
}

// TaskWait is a request to wait for the results of tasks.
type TaskWait struct {
	IDs     []tasks.ID `json:"ids"`
	Seconds float64    `json:"seconds"`
	Outputs *int       `json:"outputs"` // also return once a task has more progress values than this
	// WorkerOn is the node of the worker or job that waits, and lends its resources to the tasks on a full cluster.
	WorkerOn yr.Node `json:"worker_on,omitempty"`
}

// TaskResult is what a task has returned so far.
type TaskResult struct {
	ID      string      `json:"id"`
	State   tasks.State `json:"state"`
	Output  []byte      `json:"output"`
	Outputs int         `json:"outputs"`
	Error   string      `json:"error,omitempty"`
	Ended   tasks.Time  `json:"ended,omitempty"`
}

// TaskValue is a large input, which is stored once for a queue.
type TaskValue struct {
	Queue tasks.Queue `json:"queue"`
	Value []byte      `json:"value"`
}

// MultinodePath is the prefix of multinode's routes. They limit the size of their own bodies.
const MultinodePath = "/multinode"

// MultinodeEnginePath follows MultinodePath in the routes of the Docker engine.
const MultinodeEnginePath = "/docker"
