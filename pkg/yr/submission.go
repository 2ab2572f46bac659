package yr

import "time"

// SubmissionState is how far a submitted job is.
type SubmissionState string

// A submitted job waits for room and for its environment, runs, and ends in one of three ways.
const (
	SubmissionPending   SubmissionState = "PENDING"
	SubmissionRunning   SubmissionState = "RUNNING"
	SubmissionSucceeded SubmissionState = "SUCCEEDED"
	SubmissionFailed    SubmissionState = "FAILED"
	SubmissionStopped   SubmissionState = "STOPPED"
)

// Ended reports whether the state is the last one.
func (s SubmissionState) Ended() bool { return s != SubmissionPending && s != SubmissionRunning }

// Submission is a command that somebody gives the cluster to run: what `yr job` calls a job. Each
// program that it starts and that opens a session is the driver of a Job.
type Submission struct {
	ID      string `json:"id"` // unique in its tenant; empty: one is made
	Tenant  Tenant `json:"tenant"`
	Command string `json:"command"` // for /bin/sh

	// These three are also those of the functions and instances of its programs.
	WorkingDir string            `json:"working_dir,omitempty"` // the URI of a package, or a directory of every node
	Pip        []string          `json:"pip,omitempty"`
	Env        map[string]string `json:"env,omitempty"`

	CPU             float64            `json:"cpu,omitempty"`    // millicores
	Memory          float64            `json:"memory,omitempty"` // MB
	Resources       map[string]float64 `json:"resources,omitempty"`
	Labels          []string           `json:"labels,omitempty"`           // keys, of which its node has one
	LabelsPreferred bool               `json:"labels_preferred,omitempty"` // another node will do too
	Function        string             `json:"function,omitempty"`         // URN of the function whose environment it has
	Extensions      map[string]string  `json:"extensions,omitempty"`       // custom extensions of its instance

	Metadata map[string]string `json:"metadata,omitempty"` // the user's own
	Via      string            `json:"via,omitempty"`      // the front door's note of how it came
}

// SubmissionView shows a submitted job.
type SubmissionView struct {
	Submission
	State    SubmissionState `json:"state"`
	Reason   string          `json:"reason,omitempty"`
	Code     Code            `json:"code,omitempty"`      // of a failure; UserException is the command's own
	ExitCode *int            `json:"exit_code,omitempty"` // 128 + N for signal N; nil: not known
	Stopping bool            `json:"stopping,omitempty"`  // somebody has asked for its end

	Home     Node   `json:"home"`               // took it, and sees it through
	Instance string `json:"instance,omitempty"` // runs the command; the next three are of its process
	Node     Node   `json:"node,omitempty"`
	NodeIP   string `json:"node_ip,omitempty"`
	PID      int    `json:"pid,omitempty"`

	Submitted time.Time `json:"submitted"`
	Started   time.Time `json:"started,omitzero"`
	Ended     time.Time `json:"ended,omitzero"`
}
