package yr

import "time"

// SubmissionState is the state of a submitted job.
type SubmissionState string

// A submitted job waits for capacity and for its environment, runs, and ends in one of three states.
const (
	SubmissionPending   SubmissionState = "PENDING"
	SubmissionRunning   SubmissionState = "RUNNING"
	SubmissionSucceeded SubmissionState = "SUCCEEDED"
	SubmissionFailed    SubmissionState = "FAILED"
	SubmissionStopped   SubmissionState = "STOPPED"
)

// Ended reports whether the state is final.
func (s SubmissionState) Ended() bool { return s != SubmissionPending && s != SubmissionRunning }

// Submission is a command that a user submits to the cluster, which `yr job` calls a job. Each
// program that it starts and that opens a session is the driver of a Job.
type Submission struct {
	ID      string `json:"id"` // unique within the tenant; generated if empty
	Tenant  Tenant `json:"tenant"`
	Command string `json:"command"` // for /bin/sh

	// The functions and instances of the command's programs inherit these three fields.
	WorkingDir string            `json:"working_dir,omitempty"` // the URI of a package, or a directory of every node
	Pip        []string          `json:"pip,omitempty"`
	Image      string            `json:"image,omitempty"`
	Mounts     []Mount           `json:"mounts,omitempty"` // with Image
	Env        map[string]string `json:"env,omitempty"`

	CPU             float64            `json:"cpu,omitempty"`    // millicores
	Memory          float64            `json:"memory,omitempty"` // MB
	Resources       map[string]float64 `json:"resources,omitempty"`
	Labels          []string           `json:"labels,omitempty"`           // the node must have one of these label keys
	LabelsPreferred bool               `json:"labels_preferred,omitempty"` // a node without the labels is acceptable
	Function        string             `json:"function,omitempty"`         // URN of the function whose environment the command gets
	Extensions      map[string]string  `json:"extensions,omitempty"`       // custom extensions of its instance

	Retries     int  `json:"retries,omitempty"`       // further attempts after its node was lost or drained
	StopOnDrain bool `json:"stop_on_drain,omitempty"` // its processes get SIGTERM as soon as its node drains

	Metadata map[string]string `json:"metadata,omitempty"` // defined by the user
	Via      string            `json:"via,omitempty"`      // the API through which the job was submitted
}

// SubmissionView shows a submitted job.
type SubmissionView struct {
	Submission
	State    SubmissionState `json:"state"`
	Reason   string          `json:"reason,omitempty"`
	Code     Code            `json:"code,omitempty"`      // set on failure; UserException means that the command itself failed
	ExitCode *int            `json:"exit_code,omitempty"` // 128 + N for signal N; nil: not known
	Stopping bool            `json:"stopping,omitempty"`  // a stop has been requested
	Retried  int             `json:"retried,omitempty"`   // how many of its retries it has used

	Home     Node   `json:"home"`               // the node that supervises the job
	Instance string `json:"instance,omitempty"` // runs the command; the next three fields describe its process
	Node     Node   `json:"node,omitempty"`
	NodeIP   string `json:"node_ip,omitempty"`
	PID      int    `json:"pid,omitempty"`

	Submitted time.Time `json:"submitted"`
	Started   time.Time `json:"started,omitzero"`
	Ended     time.Time `json:"ended,omitzero"`
}
