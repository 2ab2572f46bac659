// Package tasks is the state machine of durable tasks: what is stored of projects and invocations,
// and what becomes of an invocation when something happens or time passes. It has no I/O and no clock.
package tasks

import (
	"cmp"
	"time"

	"yr/pkg/telemetry/tracectx"
	"yr/pkg/yr"
)

// Time is microseconds since 1970; 0: not yet.
type Time int64

// TimeOf converts a time.
func TimeOf(t time.Time) Time { return Time(t.UnixMicro()) }

// Time converts it back.
func (t Time) Time() time.Time { return time.UnixMicro(int64(t)).UTC() }

// Add returns a later time.
func (t Time) Add(s Seconds) Time { return t + Time(s*1e6) }

// Since returns how much later t is, at least 0: clocks are set back.
func (t Time) Since(earlier Time) Seconds { return max(0, Seconds(t-earlier)/1e6) }

// Seconds is a duration.
type Seconds = float64

// Project is a name for versions that are kept and deleted together.
type Project struct {
	Name      string              `json:"name"`
	Created   Time                `json:"created"`
	Deleted   Time                `json:"deleted,omitempty"`   // when that was asked for
	Retention Seconds             `json:"retention"`           // of an invocation after its end
	Schedules map[string]Schedule `json:"schedules,omitempty"` // by the function's name
	Paused    []string            `json:"paused,omitempty"`    // the names of functions whose tasks get no worker
	Home      yr.Node             `json:"home,omitempty"`      // the master that runs its tasks now; only in lists
}

// NewestFirst is the order in which projects are listed.
func NewestFirst(a, b *Project) int {
	return cmp.Or(cmp.Compare(b.Created.Time().Unix(), a.Created.Time().Unix()), cmp.Compare(a.Name, b.Name))
}

// Version is code as it was deployed. Only its Order changes.
type Version struct {
	Project   string      `json:"project"`
	ID        string      `json:"id"`
	Order     uint32      `json:"order"` // grows from one deployment to the next
	Created   Time        `json:"created"`
	Declared  bool        `json:"declared,omitempty"` // by a program, which does so again if the version is gone
	Functions []*Function `json:"functions"`
}

// Function is what can be started.
type Function struct {
	Project     string      `json:"project"`
	Version     string      `json:"version"`
	Name        string      `json:"name"`
	Module      string      `json:"module,omitempty"` // where it is defined, unless its name was chosen
	Queue       Queue       `json:"queue"`
	Policy      Policy      `json:"policy"`
	Environment Environment `json:"environment"`
}

// Policy says how often and how long a function is tried.
type Policy struct {
	Concurrency int     `json:"concurrency"`
	Retries     int     `json:"retries"`                // further attempts after failed ones
	Crashes     int     `json:"crashes"`                // further attempts after lost ones
	CrashesFail bool    `json:"crashes_fail,omitempty"` // lost attempts count as failed ones
	Backoff     Seconds `json:"backoff"`                // before the first retry; it doubles
	MaxBackoff  Seconds `json:"max_backoff"`
	Jitter      float64 `json:"jitter"`             // the share of a pause that may be left out
	Timeout     Seconds `json:"timeout,omitempty"`  // of each attempt
	Lifetime    Seconds `json:"lifetime,omitempty"` // of the invocation, waiting and retries included
	Grace       Seconds `json:"grace"`              // from telling an attempt to stop until it is killed
	// Of the invocations of one group: how many may have begun and not ended, at least 1; how many begin in a second, 0 for any number.
	GroupConcurrency int     `json:"group_concurrency,omitempty"`
	GroupRate        float64 `json:"group_rate,omitempty"`
	// ReportsStart: a worker has the start of an attempt recorded before it runs any code. Otherwise it starts when it is handed over.
	ReportsStart bool `json:"says_start,omitempty"`
	Strict       bool `json:"strict,omitempty"`     // a task fails where it would warn that it may not replay correctly
	NoOverlap    bool `json:"no_overlap,omitempty"` // the schedule skips a time while its last run has not ended
}

// Environment is what the workers of a function are made of.
type Environment struct {
	Runner      string             `json:"runner"`            // a module of yr/_tasks/runners
	Source      string             `json:"source,omitempty"`  // what the deployer called the code
	Missing     string             `json:"missing,omitempty"` // why there can be no worker
	Tenant      yr.Tenant          `json:"tenant,omitempty"`
	CPU         float64            `json:"cpu"`    // millicores
	Memory      float64            `json:"memory"` // MB
	Resources   map[string]float64 `json:"resources,omitempty"`
	Interpreter string             `json:"interpreter,omitempty"` // a path
	Runtime     string             `json:"runtime,omitempty"`     // "python3.12", where there is no such path
	CodePaths   []string           `json:"code_paths,omitempty"`
	WorkingDir  string             `json:"working_dir,omitempty"`
	Pip         []string           `json:"pip,omitempty"`
	Variables   map[string]string  `json:"variables,omitempty"`
	// ProgramVariables are the names of the variables that the declaring program had. Workers report reads of those that they lack.
	ProgramVariables []string `json:"program_variables,omitempty"`
}

// State is how far an invocation is, and how an attempt came out.
type State string

// All but the first two are ends.
const (
	Waiting   State = "waiting"
	Running   State = "running"
	Succeeded State = "succeeded"
	Failed    State = "failed"
	Cancelled State = "cancelled"
	TimedOut  State = "timed_out"
	Stopped   State = "stopped" // of an attempt: it has obeyed
	Asleep    State = "asleep"  // of an attempt: it has no worker until it is woken
	Lost      State = "lost"    // of an attempt: its worker went without a word
)

// States are those of invocations.
var States = []State{Waiting, Running, Succeeded, Failed, Cancelled, TimedOut}

// Invocation is one start of a function.
type Invocation struct {
	ID        ID        `json:"id"`
	State     State     `json:"state"`
	Input     []byte    `json:"input,omitempty"`
	Key       string    `json:"key,omitempty"` // a further start with it finds this invocation
	Priority  int       `json:"priority,omitempty"`
	Parent    ID        `json:"parent,omitempty"`
	Created   Time      `json:"created"`
	NotBefore Time      `json:"not_before,omitempty"`
	Deadline  Time      `json:"deadline,omitempty"`
	Cancelled Time      `json:"cancelled,omitempty"` // when that was asked for
	Ended     Time      `json:"ended,omitempty"`
	Attempts  []Attempt `json:"attempts,omitempty"`
	RetryBase int       `json:"forgiven,omitempty"` // attempts before the last retry by hand
	Outputs   int       `json:"outputs,omitempty"`  // counts values of progress and results
	Children  bool      `json:"children,omitempty"` // there are some that no cancellation has reached
	Extras    bool      `json:"extras,omitempty"`   // logs, steps, events, children or waiters have records of their own
	Group     string    `json:"group,omitempty"`    // those with the same one share limits
	Admission Admission `json:"turn,omitempty"`
	Events    []string  `json:"events,omitempty"`  // that would wake it
	Missing   int       `json:"missing,omitempty"` // ends of other tasks that would wake it
	Awaited   bool      `json:"awaited,omitempty"` // some that sleep are yet to be told of its end

	Call     string   `json:"call,omitempty"`     // its arguments, for people
	Result   string   `json:"result,omitempty"`   // for people
	Strict   bool     `json:"strict,omitempty"`   // the starting program asked for Policy.Strict
	Warnings []string `json:"warnings,omitempty"` // signs that it may not replay correctly
	Paused   bool     `json:"paused,omitempty"`   // it gets no worker
	Moved    Queue    `json:"moved,omitempty"`    // whose code it runs; 0: that of its ID
	Round    int      `json:"round,omitempty"`    // how often it has restarted with an empty journal
	CanUndo  bool     `json:"can_undo,omitempty"` // its journal has undo calls that have not run
	Undoing  State    `json:"undoing,omitempty"`  // the state in which it ends after its undo calls

	Caller tracectx.Span `json:"-"` // the parent of its span; zero: it is not traced
}

// Attempt is one time that an invocation was handed to a worker. After a sleep, Worker and the times are those since it woke.
type Attempt struct {
	Worker        string `json:"worker,omitempty"` // the ID of an instance; empty: none could be made
	Created       Time   `json:"created"`
	Started       Time   `json:"started,omitempty"`
	Updated       Time   `json:"updated,omitempty"` // its last progress
	StopRequested Time   `json:"told,omitempty"`    // to stop
	StopReason    State  `json:"told_why,omitempty"`
	Finished      Time   `json:"finished,omitempty"` // the code has said how it came out
	Ended         Time   `json:"ended,omitempty"`    // nothing of it runs
	Outcome       State  `json:"outcome,omitempty"`
	Output        []byte `json:"output,omitempty"` // the result, or the latest progress
	Error         string `json:"error,omitempty"`
	Wakes         int    `json:"wakes,omitempty"`
	Logged        int64  `json:"logged,omitempty"` // bytes that it printed before it last slept
	Undo          bool   `json:"undo,omitempty"`   // it runs the undo calls, not the function
}

// View is an invocation for people: with its names, without its values.
type View struct {
	Project    string         `json:"project"`
	Version    string         `json:"version"`
	Function   string         `json:"function"`
	Home       yr.Node        `json:"home"` // the master that runs its project's tasks now
	Reason     string         `json:"reason"`
	Invocation *Invocation    `json:"invocation"`
	Steps      []Step         `json:"steps,omitempty"`   // not in lists
	Pending    []PendingEvent `json:"pending,omitempty"` // the first MaxPending; not in lists
	Trace      string         `json:"trace,omitempty"`   // its id, if it is traced
}
