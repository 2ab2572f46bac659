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
	Ended   bool   `json:"ended"` // the task
}
