// Package tasks is the state machine of durable tasks. It defines the stored form of projects and invocations, and how events and time
// change an invocation. It has no I/O and no clock.
package tasks

import (
	"cmp"
	"time"

	"yr/pkg/edition"
	"yr/pkg/telemetry/tracectx"
	"yr/pkg/yr"
)

// Time is in microseconds since 1970. Zero means not set.
type Time int64

// TimeOf converts a time.Time.
func TimeOf(t time.Time) Time { return Time(t.UnixMicro()) }

// Time converts t to a time.Time in UTC.
func (t Time) Time() time.Time { return time.UnixMicro(int64(t)).UTC() }

// Add returns t plus a duration.
func (t Time) Add(s Seconds) Time { return t + Time(s*1e6) }

// Since returns t minus earlier, or 0 if the clock was set back in between.
func (t Time) Since(earlier Time) Seconds { return max(0, Seconds(t-earlier)/1e6) }

// Seconds is a duration.
type Seconds = float64

// Project groups versions that are retained and deleted together.
type Project struct {
	Name      string              `json:"name"`
	Created   Time                `json:"created"`
	Deleted   Time                `json:"deleted,omitempty"`   // when deletion was requested
	Retention Seconds             `json:"retention"`           // how long an invocation is kept after it ends
	Schedules map[string]Schedule `json:"schedules,omitempty"` // by name, which by default is the function's
	Paused    []string            `json:"paused,omitempty"`    // names of paused functions
	Home      yr.Node             `json:"home,omitempty"`      // the master that owns the project; set only in lists
}

// NewestFirst is the order in which projects are listed.
func NewestFirst(a, b *Project) int {
	return cmp.Or(cmp.Compare(b.Created.Time().Unix(), a.Created.Time().Unix()), cmp.Compare(a.Name, b.Name))
}

// Version is one deployment of code. All fields except Order and Deployed are immutable.
type Version struct {
	Project   string      `json:"project"`
	ID        string      `json:"id"`
	Order     uint32      `json:"order"` // grows from one deployment to the next
	Created   Time        `json:"created"`
	Declared  bool        `json:"declared,omitempty"` // declared by a program, which declares it again if it has been collected
	Functions []*Function `json:"functions"`
	Deployed  bool        `json:"deployed,omitempty"` // only another deployment replaces it as the latest

	// Release is set in the version of an application's release. It grows with each release and rollback.
	Release int64     `json:"release,omitempty"`
	Tenant  yr.Tenant `json:"tenant,omitempty"`  // of a release, which may have no functions
	Secrets string    `json:"secrets,omitempty"` // the ID of secrets that the tasks of earlier releases get too
}

// Function returns the function with a name, or nil.
func (v *Version) Function(name string) *Function {
	for _, f := range v.Functions {
		if f.Name == name {
			return f
		}
	}
	return nil
}

// Function is a task function within a version.
type Function struct {
	Project     string      `json:"project"`
	Version     string      `json:"version"`
	Name        string      `json:"name"`
	Module      string      `json:"module,omitempty"` // the defining module; empty if the user chose the name
	Queue       Queue       `json:"queue"`
	Policy      Policy      `json:"policy"`
	Environment Environment `json:"environment"`
}

// Edition returns the edition of the function's workers. The defaults that it chooses for Policy are already in Policy.
func (f *Function) Edition() edition.Edition {
	return edition.Edition(cmp.Or(f.Environment.Variables[edition.Variable], string(edition.Oldest)))
}

// Policy holds the limits, retries and timeouts of a function.
type Policy struct {
	Concurrency int     `json:"concurrency"`
	Retries     int     `json:"retries"`                // retries after failed attempts
	Crashes     int     `json:"crashes"`                // retries after lost attempts
	CrashesFail bool    `json:"crashes_fail,omitempty"` // lost attempts count as failed ones
	Backoff     Seconds `json:"backoff"`                // the delay before the first retry; doubles for each further retry
	MaxBackoff  Seconds `json:"max_backoff"`
	Jitter      float64 `json:"jitter"`             // the largest fraction by which a delay is shortened
	Timeout     Seconds `json:"timeout,omitempty"`  // of each attempt
	Lifetime    Seconds `json:"lifetime,omitempty"` // of the invocation, waiting and retries included
	Grace       Seconds `json:"grace"`              // between the stop request and the kill
	// Limits for each group: concurrent invocations (at least 1), and starts per second (0 means unlimited).
	GroupConcurrency int     `json:"group_concurrency,omitempty"`
	GroupRate        float64 `json:"group_rate,omitempty"`
	// ReportsStart means that workers report an attempt's start before running any code. Otherwise an attempt starts when it is assigned.
	ReportsStart bool `json:"says_start,omitempty"`
	Strict       bool `json:"strict,omitempty"`     // replay warnings fail the task
	NoOverlap    bool `json:"no_overlap,omitempty"` // skip a scheduled run while the previous run is open
	// WorkerConcurrency is how many attempts one worker runs at once; 0 means 1.
	WorkerConcurrency int `json:"worker_concurrency,omitempty"`
	// UpgradeOnRestart makes an invocation that restarts itself continue with the latest version.
	UpgradeOnRestart bool `json:"upgrade_on_restart,omitempty"`
	// NestedSteps says that steps inside of steps have their own idempotency keys.
	NestedSteps bool `json:"nested_steps,omitempty"`
}

// Environment describes the workers of a function.
type Environment struct {
	Runner      string             `json:"runner"`            // a module of yr/_workloads/tasks/worker/runners
	Source      string             `json:"source,omitempty"`  // the deployer's name for the code
	Entry       string             `json:"entry,omitempty"`   // in a release, the "module:name" that workers import
	Missing     string             `json:"missing,omitempty"` // if set without Image, the reason why no worker can start
	Tenant      yr.Tenant          `json:"tenant,omitempty"`
	CPU         float64            `json:"cpu"`    // millicores
	Memory      float64            `json:"memory"` // MB
	Resources   map[string]float64 `json:"resources,omitempty"`
	Interpreter string             `json:"interpreter,omitempty"` // a path
	Runtime     string             `json:"runtime,omitempty"`     // such as "python3.12"; used on nodes that lack Interpreter
	CodePaths   []string           `json:"code_paths,omitempty"`
	WorkingDir  string             `json:"working_dir,omitempty"`
	Pip         []string           `json:"pip,omitempty"`
	Image       string             `json:"image,omitempty"`
	RuntimeEnv  string             `json:"runtime_env,omitempty"` // JSON with further keys of a runtime_env
	Variables   map[string]string  `json:"variables,omitempty"`
	// ProgramVariables names the environment variables of the declaring program. A worker warns when a task reads one that the worker
	// lacks.
	ProgramVariables []string `json:"program_variables,omitempty"`
}

// imageGuard is in Missing if there is an image. A release without containers ignores the image, and reports this instead.
const imageGuard = "the task has an image, and a master's version of yr has no containers; upgrade all nodes, and deploy the task again"

// SetImage makes the workers run in an image, unless it is empty.
func (e *Environment) SetImage(image string) {
	if image != "" {
		e.Image, e.Missing = image, imageGuard
	}
}

// State is the state of an invocation, or the outcome of an attempt.
type State string

// For an invocation, all states except Waiting and Running are terminal.
const (
	Waiting   State = "waiting"
	Running   State = "running"
	Succeeded State = "succeeded"
	Failed    State = "failed"
	Cancelled State = "cancelled"
	TimedOut  State = "timed_out"
	Stopped   State = "stopped" // attempts only: stopped on request
	Asleep    State = "asleep"  // attempts only: suspended without a worker
	Lost      State = "lost"    // attempts only: the worker disappeared without reporting an outcome
)

// States lists the states of invocations.
var States = []State{Waiting, Running, Succeeded, Failed, Cancelled, TimedOut}

// Invocation is one run of a function, with all its attempts.
type Invocation struct {
	ID        ID        `json:"id"`
	State     State     `json:"state"`
	Input     []byte    `json:"input,omitempty"`
	Key       string    `json:"key,omitempty"` // the idempotency key
	Priority  int       `json:"priority,omitempty"`
	Parent    ID        `json:"parent,omitempty"`
	Created   Time      `json:"created"`
	NotBefore Time      `json:"not_before,omitempty"`
	Deadline  Time      `json:"deadline,omitempty"`
	Cancelled Time      `json:"cancelled,omitempty"` // when cancellation was requested
	Ended     Time      `json:"ended,omitempty"`
	Attempts  []Attempt `json:"attempts,omitempty"`
	RetryBase int       `json:"forgiven,omitempty"` // the number of attempts before the last manual retry
	Outputs   int       `json:"outputs,omitempty"`  // the number of progress values and results
	Children  bool      `json:"children,omitempty"` // has children that cancellation has not reached
	Extras    bool      `json:"extras,omitempty"`   // has separate records for logs, steps, events, children or waiters
	Group     string    `json:"group,omitempty"`    // invocations in the same group share limits
	Admission Admission `json:"turn,omitempty"`
	Events    []string  `json:"events,omitempty"`  // names of the events that wake the invocation
	Missing   int       `json:"missing,omitempty"` // how many other tasks must end to wake the invocation
	Awaited   bool      `json:"awaited,omitempty"` // may have waiters to signal or events to forward when it ends

	Call     string   `json:"call,omitempty"`     // the arguments in readable form
	Result   string   `json:"result,omitempty"`   // the result in readable form
	Strict   bool     `json:"strict,omitempty"`   // the starting program asked for Policy.Strict
	Warnings []string `json:"warnings,omitempty"` // signs that a replay may go wrong
	Paused   bool     `json:"paused,omitempty"`   // not assigned to workers
	Moved    Queue    `json:"moved,omitempty"`    // if set, replaces the queue in ID
	Round    int      `json:"round,omitempty"`    // the number of restarts with an empty journal
	CanUndo  bool     `json:"can_undo,omitempty"` // the journal has undo calls that have not run
	Undoing  State    `json:"undoing,omitempty"`  // the final state to enter after the undo calls

	UndoInterrupted bool `json:"undo_interrupted,omitempty"` // a user has asked to undo all interrupted steps

	RetainedFrom Time `json:"-"` // Ended in cluster time; 0 if a release before 0.5 has stored the invocation

	Caller tracectx.Span `json:"-"` // the parent span; zero if not traced
}

// Attempt is one execution of an invocation. After a sleep, Worker and the times refer to the last wakeup.
type Attempt struct {
	Worker        string `json:"worker,omitempty"` // an instance ID; empty if no worker could start
	Created       Time   `json:"created"`
	Started       Time   `json:"started,omitempty"`
	Updated       Time   `json:"updated,omitempty"` // the last progress report
	StopRequested Time   `json:"told,omitempty"`
	StopReason    State  `json:"told_why,omitempty"`
	Finished      Time   `json:"finished,omitempty"` // when the code reported its outcome
	Ended         Time   `json:"ended,omitempty"`    // when all of the attempt's code had stopped
	Outcome       State  `json:"outcome,omitempty"`
	Output        []byte `json:"output,omitempty"` // the result, or the latest progress
	Error         string `json:"error,omitempty"`
	Wakes         int    `json:"wakes,omitempty"`
	Logged        int64  `json:"logged,omitempty"` // bytes printed before the last sleep
	Undo          bool   `json:"undo,omitempty"`   // runs the undo calls instead of the function
}

// View describes an invocation for display. It adds names, and omits inputs and outputs.
type View struct {
	Project    string         `json:"project"`
	Version    string         `json:"version"`
	Function   string         `json:"function"`
	Home       yr.Node        `json:"home"` // the master that owns the project
	Reason     string         `json:"reason"`
	Invocation *Invocation    `json:"invocation"`
	Steps      []Step         `json:"steps,omitempty"`   // not in lists
	Pending    []PendingEvent `json:"pending,omitempty"` // the first MaxPending; not in lists
	Trace      string         `json:"trace,omitempty"`   // the trace ID, if traced
}
