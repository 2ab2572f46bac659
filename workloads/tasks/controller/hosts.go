package controller

import (
	"context"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// Hosts creates the worker processes that run attempts.
type Hosts interface {
	// Start creates a host. An error fails an attempt, unless its code shows that the cluster is full or unhealthy.
	Start(ctx context.Context, l Launch) (Host, error)
	// Validate loads the code of an environment in a temporary worker.
	Validate(ctx context.Context, e tasks.Environment) error
	// Load is like Validate, for a function with stored code.
	Load(ctx context.Context, f *tasks.Function, code []byte) error
	// Find lists the hosts of all controllers, past and present.
	Find(ctx context.Context) ([]Orphan, error)
	// Adopt takes over a host. After an error, the host has either stopped or been adopted by a later controller.
	Adopt(ctx context.Context, f Orphan, term durable.Revision) (Host, error)
	// Terminate stops a host that Find does not list, in case it is still running.
	Terminate(ctx context.Context, f *tasks.Function, id string)
}

// Launch describes a host to start.
type Launch struct {
	Function   *tasks.Function
	Code       []byte
	Key        string // authenticates the host's reports
	Term       durable.Revision
	Overcommit yr.Node // the node to use if the cluster is full; if empty, the host waits for capacity
	Lender     yr.Node // the node whose waiting workers lend their resources if the cluster is full
	Shared     bool    // start a SharedHost, unless the node is too old for that
}

// Orphan is the record of a running host, from which a later controller can adopt the host.
type Orphan struct {
	pool.Record
	Queue  tasks.Queue
	Key    string
	Shared bool // the host is a SharedHost
}

// Host is a worker process that runs the attempts of one function.
type Host interface {
	pool.Process
	ID() string
	Node() yr.Node
	// Run executes attempts in order, and returns the updates that it has not already sent to Controller.Report.
	Run(ctx context.Context, work []Work) ([]Update, error)
	// DryRun replays journals without running any step, and returns an Outcome and an Error for each journal.
	DryRun(ctx context.Context, work []Work) ([]Update, error)
	// Rejoin returns the result of the Run that an earlier controller started. Attempts that the host never received come back as
	// Unstarted. Afterwards the host rejects work from earlier terms.
	Rejoin(ctx context.Context, work []Work, term durable.Revision) ([]Update, error)
}

// SharedHost is a host that runs many attempts at once. Exchange replaces its Run and Rejoin, and Controller.Report.
type SharedHost interface {
	Host
	// Exchange returns the updates of all attempts. It waits a few milliseconds at most for the first update.
	Exchange(ctx context.Context, e Exchange) ([]Update, error)
}

// Exchange is a request to a SharedHost.
type Exchange struct {
	Term   durable.Revision         `json:"term"`
	Stored bool                     `json:"stored"` // the last response is on disk; otherwise the host repeats its updates
	Work   []Work                   `json:"work,omitempty"`
	Stops  map[tasks.ID]tasks.State `json:"stops,omitempty"` // the attempts that must stop, with the reasons
	// Rejoin marks a new controller's first request. Work then lists the attempts that the host should already have.
	Rejoin bool `json:"rejoin,omitempty"`
}

// Work describes one attempt to a host.
type Work struct {
	ID       tasks.ID         `json:"id"`
	Attempt  int              `json:"attempt"`         // starts at 1
	Wakes    int              `json:"wakes,omitempty"` // how often the attempt has been woken
	Stop     tasks.State      `json:"stop,omitempty"`  // set if the attempt is woken only to be stopped
	Input    []byte           `json:"input"`
	Deadline tasks.Time       `json:"deadline,omitempty"`
	Term     durable.Revision `json:"term,omitempty"` // the term of the assigning controller
	Span     []byte           `json:"span,omitempty"` // the trace context, encoded as in a frame
	Round    int              `json:"round,omitempty"`
	Strict   bool             `json:"strict,omitempty"`
	Warnings []string         `json:"warnings,omitempty"` // already recorded, so the host need not repeat them
	Moved    bool             `json:"moved,omitempty"`    // another version of the code wrote the journal
	Undo     bool             `json:"undo,omitempty"`     // run the undo calls instead of the function

	UndoInterrupted bool `json:"undo_interrupted,omitempty"` // see tasks.Invocation
}

// hot: once for each attempt.
func workOf(v *tasks.Invocation, p *tasks.Policy, term durable.Revision) Work {
	a := v.Last()
	w := Work{
		ID: v.ID, Attempt: len(v.Attempts), Wakes: a.Wakes, Stop: a.StopReason, Input: v.Input, Deadline: v.Deadline, Term: term, Span: attemptSpan(v).Append(nil),
		Round: v.Round, Strict: v.Strict || p.Strict, Warnings: v.Warnings, Moved: v.Moved != 0, Undo: v.Undoing != "",
		UndoInterrupted: v.UndoInterrupted,
	}
	if w.Undo { // makes a worker of release 0.1.0 fail instead of running the function again
		w.Input = []byte("undo")
	}
	return w
}

// Update is a host's report about an attempt. It may be delivered twice.
type Update struct {
	ID           tasks.ID       `json:"id"`
	Unstarted    bool           `json:"back"`    // the host returns the attempt without having started it
	Outcome      tasks.State    `json:"outcome"` // set when the attempt has ended
	Output       []byte         `json:"output"`
	Error        string         `json:"error"`
	Log          []byte         `json:"log"`
	LogEnd       int64          `json:"log_end"` // the offset in the attempt's log at which Log ends
	Step         string         `json:"step"`
	Returned     []byte         `json:"returned"` // the result of Step
	Described    *tasks.Step    `json:"described"`
	Item         *Item          `json:"item"`
	Sleep        *tasks.Sleep   `json:"sleep"`   // the attempt gives up its worker
	StillRunning bool           `json:"remains"` // some of the attempt's code may still be running, so the worker must be killed
	Restart      *tasks.Restart `json:"restart"`
	Result       string         `json:"result"` // Output in readable form
	Warning      string         `json:"warning"`
	Undo         bool           `json:"undo"`  // Returned is an undo call
	Final        bool           `json:"final"` // see tasks.Ending
	Halted       bool           `json:"halted"`
	NotUndone    string         `json:"not_undone"`
}

// Directive is the controller's response to a host about one attempt.
type Directive struct {
	Stop     tasks.State `json:"stop"`     // the reason why the attempt must stop, if any
	Children bool        `json:"children"` // the attempt has started child tasks, and may be waiting for them
}
