package home

import (
	"context"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// Hosts makes the processes that run attempts.
type Hosts interface {
	// Start makes one. An error fails an attempt, unless its code says that the cluster is full or in trouble.
	Start(ctx context.Context, l Launch) (Host, error)
	// Try says why the code of an environment cannot be loaded.
	Try(ctx context.Context, e tasks.Environment) error
	// Find lists those that any home has made.
	Find(ctx context.Context) ([]Found, error)
	// Adopt takes one of them. After an error it runs no more, or a later home has it.
	Adopt(ctx context.Context, f Found, term durable.Revision) (Host, error)
	// End ends one that is not found, if it still lives.
	End(ctx context.Context, f *tasks.Function, id string)
}

// Launch asks for a host.
type Launch struct {
	Function *tasks.Function
	Code     []byte
	Key      string // that it shows with what it says
	Term     durable.Revision
	Beside   yr.Node // where it starts although there is no room; empty: it waits
}

// Found is a host of an earlier home.
type Found struct {
	pool.Record
	Queue tasks.Queue
	Key   string
}

// Host is one of them.
type Host interface {
	pool.Process
	ID() string
	Node() yr.Node
	// Run makes attempts, one after the other, and returns what it has not told by Home.Report.
	Run(ctx context.Context, work []Work) ([]News, error)
	// DryRun replays journals without running a step, and returns an Outcome and an Error for each.
	DryRun(ctx context.Context, work []Work) ([]News, error)
	// Rejoin returns what Run does, or did, for an earlier home. It gives back the attempts that it never got, and
	// takes none of an earlier term from then on.
	Rejoin(ctx context.Context, work []Work, term durable.Revision) ([]News, error)
}

// Work is an attempt to make.
type Work struct {
	ID       tasks.ID         `json:"id"`
	Attempt  int              `json:"attempt"`         // from 1
	Wakes    int              `json:"wakes,omitempty"` // how often that attempt has been woken
	Stop     tasks.State      `json:"stop,omitempty"`  // it is woken to be told so
	Input    []byte           `json:"input"`
	Deadline tasks.Time       `json:"deadline,omitempty"`
	Term     durable.Revision `json:"term,omitempty"` // of the home that hands it
	Span     []byte           `json:"span,omitempty"` // its trace context, as in a frame
	Round    int              `json:"round,omitempty"`
	Strict   bool             `json:"strict,omitempty"`
	Warnings []string         `json:"warnings,omitempty"` // that it has, and need not repeat
	Moved    bool             `json:"moved,omitempty"`    // other code has written its journal
	Undo     bool             `json:"undo,omitempty"`     // it runs the undo calls
}

// hot: once for each attempt.
func (h *Home) workOf(v *tasks.Invocation, p *tasks.Policy) Work {
	a := v.Last()
	w := Work{
		ID: v.ID, Attempt: len(v.Attempts), Wakes: a.Wakes, Stop: a.ToldWhy, Input: v.Input, Deadline: v.Deadline, Term: h.term, Span: attemptSpan(v).Append(nil),
		Round: v.Round, Strict: v.Strict || p.Strict, Warnings: v.Warnings, Moved: v.Moved != 0, Undo: v.Undoing != "",
	}
	if w.Undo { // a worker of 7e3a5e4 fails on this, where it would otherwise run the function
		w.Input = []byte("undo")
	}
	return w
}

// News is what a host says of an attempt. It may be said twice.
type News struct {
	ID        tasks.ID       `json:"id"`
	Back      bool           `json:"back"`    // it has not begun and will not
	Outcome   tasks.State    `json:"outcome"` // it has ended
	Output    []byte         `json:"output"`
	Error     string         `json:"error"`
	Log       []byte         `json:"log"`
	LogEnd    int64          `json:"log_end"` // bytes of the attempt's log, these included
	Step      string         `json:"step"`
	Returned  []byte         `json:"returned"` // by that step
	Described *tasks.Step    `json:"described"`
	Sleep     *tasks.Sleep   `json:"sleep"`   // it gives its worker up
	Remains   bool           `json:"remains"` // something of it may still run, so it ends with its worker
	Restart   *tasks.Restart `json:"restart"`
	Result    string         `json:"result"` // Output, for people
	Warning   string         `json:"warning"`
	Undo      bool           `json:"undo"`  // Returned is an undo call
	Final     bool           `json:"final"` // see tasks.Ending
	Halted    bool           `json:"halted"`
}

// Order is what a host is told of an attempt.
type Order struct {
	Stop     tasks.State `json:"stop"`     // why, if it must
	Children bool        `json:"children"` // it has started others, and may wait for them
}
