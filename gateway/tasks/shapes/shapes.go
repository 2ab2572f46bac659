// Package shapes is what the front door for tasks and its clients both know.
package shapes

import "yr/workloads/tasks"

// Path begins all routes.
const Path = "/yr/v1/tasks"

// MaxPage bounds the length of a Page.
const MaxPage = 1000

// Page is a part of a list. Next is the `from` of the next one.
type Page struct {
	Items []tasks.View `json:"items"`
	Next  tasks.ID     `json:"next,omitempty"`
}

// Log is a part of what the attempts of a task have printed, and where the next part begins.
type Log struct {
	Text    []byte `json:"text"` // empty: there is no more now
	Attempt int    `json:"attempt"`
	From    int    `json:"from"`
	Ended   bool   `json:"ended"` // the task has ended
}

// Queue identifies the queue of a function's version.
type Queue struct {
	Queue   tasks.Queue `json:"queue"`
	Version string      `json:"version"`
	Runner  string      `json:"runner"`
}

// WaitRequest is a request to wait for the results of tasks.
type WaitRequest struct {
	IDs     []tasks.ID `json:"ids"`
	Seconds float64    `json:"seconds"`
	Outputs *int       `json:"outputs"` // also return once a task has more progress values than this
}

// Result is what a task has returned so far.
type Result struct {
	ID      string      `json:"id"`
	State   tasks.State `json:"state"`
	Output  []byte      `json:"output"`
	Outputs int         `json:"outputs"`
	Error   string      `json:"error,omitempty"`
	Ended   tasks.Time  `json:"ended,omitempty"`
}

// Value is a large input, which is stored once for a queue.
type Value struct {
	Queue tasks.Queue `json:"queue"`
	Value []byte      `json:"value"`
}
