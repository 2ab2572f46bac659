package home

import (
	"context"

	"yr/workloads/tasks"
)

// Hosts makes the processes that run attempts.
type Hosts interface {
	// Start makes one, which shows key with what it says. An error fails an attempt,
	// unless its code says that the cluster is full or in trouble.
	Start(ctx context.Context, f *tasks.Function, code []byte, key string) (Host, error)
	// Try says why the code of an environment cannot be loaded.
	Try(ctx context.Context, e tasks.Environment) error
	// End ends one that another home has made, if it still lives.
	End(ctx context.Context, f *tasks.Function, id string)
}

// Host is one of them.
type Host interface {
	ID() string
	// Run makes attempts, one after the other, and returns what it has not told by Home.Report.
	Run(ctx context.Context, work []Work) ([]News, error)
	// Done is closed when the process has gone.
	Done() <-chan struct{}
	// Close returns when it has.
	Close()
}

// Work is an attempt to make.
type Work struct {
	ID       tasks.ID   `json:"id"`
	Attempt  int        `json:"attempt"` // from 1
	Input    []byte     `json:"input"`
	Deadline tasks.Time `json:"deadline,omitempty"`
}

// News is what a host says of an attempt. It may be said twice.
type News struct {
	ID       tasks.ID    `json:"id"`
	Back     bool        `json:"back"`    // it has not begun and will not
	Outcome  tasks.State `json:"outcome"` // it has ended
	Output   []byte      `json:"output"`
	Error    string      `json:"error"`
	Log      []byte      `json:"log"`
	LogEnd   int64       `json:"log_end"` // bytes of the attempt's log, these included
	Step     string      `json:"step"`
	Returned []byte      `json:"returned"` // by that step
}

// Order is what a host is told of an attempt.
type Order struct {
	Stop     tasks.State `json:"stop"`     // why, if it must
	Children bool        `json:"children"` // it has started others, and may wait for them
}
