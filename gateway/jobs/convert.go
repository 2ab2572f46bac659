package jobs

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"regexp"
	"strconv"
	"strings"

	"yr/pkg/packages"
	"yr/pkg/yr"
	"yr/workloads/jobs"
)

// Converts jobs to and from the JSON of Ray and of openYuanrong.

type request struct {
	Entrypoint    string                     `json:"entrypoint"`
	SubmissionID  string                     `json:"submission_id"`
	JobID         string                     `json:"job_id"` // its older name
	RuntimeEnv    map[string]json.RawMessage `json:"runtime_env"`
	Metadata      map[string]string          `json:"metadata"`
	Cores         float64                    `json:"entrypoint_num_cpus"`
	GPUs          float64                    `json:"entrypoint_num_gpus"`
	MemoryBytes   float64                    `json:"entrypoint_memory"`
	Resources     map[string]float64         `json:"entrypoint_resources"`
	LabelSelector map[string]string          `json:"entrypoint_label_selector"`
	Labels        string                     `json:"labels"`
	CreateOptions map[string]string          `json:"createOptions"`
	FunctionID    string                     `json:"function_id"`
}

const (
	anyGPU       = "GPU/.+/count"
	anyOtherNode = "unUseAntiOtherLabels" // a label that makes the other labels a preference
)

var yuanrongID = regexp.MustCompile(`^[a-z0-9-]{1,64}$`)

func (q *request) submission(via string) (yr.Submission, error) {
	s := yr.Submission{
		ID: cmp.Or(q.SubmissionID, q.JobID), Command: q.Entrypoint, Metadata: q.Metadata, Via: via,
		CPU: math.Ceil(q.Cores * 1000), Memory: math.Ceil(q.MemoryBytes / (1 << 20)), Resources: map[string]float64{},
		Function: q.FunctionID, Extensions: q.CreateOptions,
	}
	maps.Copy(s.Resources, q.Resources)
	if q.GPUs != 0 {
		s.Resources[anyGPU] = q.GPUs
	}
	for label := range strings.SplitSeq(q.Labels, ",") {
		label = strings.TrimSpace(label)
		if label == anyOtherNode {
			s.LabelsPreferred = true
		} else if label != "" {
			s.Labels = append(s.Labels, label)
		}
	}
	if len(q.LabelSelector) > 0 {
		return s, invalid("entrypoint_label_selector is not supported; choose nodes by entrypoint_resources")
	}
	if err := readRuntimeEnv(q.RuntimeEnv, &s); err != nil {
		return s, err
	}
	if via == viaRay { // Ray has no minimum amounts
		s.CPU, s.Memory = atLeast(s.CPU, jobs.MinCPU), atLeast(s.Memory, jobs.MinMemory)
		return s, nil
	}
	switch {
	case s.WorkingDir == "":
		return s, invalid("it needs runtime_env.working_dir: a package such as file:///opt/app.zip, or a directory that every node has")
	case s.ID == "":
	case !yuanrongID.MatchString(s.ID) || strings.Contains(s.ID, "driver"):
		return s, invalid(`submission_id %.80q is not possible; use up to 64 of a-z, 0-9 and -, without the word "driver"`, s.ID)
	default:
		s.ID = jobs.IDPrefix + strings.TrimPrefix(s.ID, jobs.IDPrefix)
	}
	return s, nil
}

// atLeast raises an amount to the minimum. A negative amount is kept, so that validation rejects it.
func atLeast(amount, least float64) float64 {
	if amount < 0 {
		return amount
	}
	return max(amount, least)
}

func readRuntimeEnv(env map[string]json.RawMessage, s *yr.Submission) (err error) {
	for key, value := range env {
		switch key {
		case "working_dir":
			err = json.Unmarshal(value, &s.WorkingDir)
		case "env_vars":
			err = json.Unmarshal(value, &s.Env)
		case "image":
			err = json.Unmarshal(value, &s.Image)
		case "pip":
			s.Pip, err = readPip(value)
		case "excludes", "config", "_ray_commit": // the client has applied excludes; the others do not change what runs
		default:
			return invalid("runtime_env has %.80q, which is not supported; there are image, working_dir, pip and env_vars", key)
		}
		if err != nil {
			return invalid("runtime_env.%s has the wrong type (%v); docs/http-workloads.md has the fields", key, err)
		}
	}
	return nil
}

// readPip accepts a list of packages, or the object that Ray's client sends, which may hold the lines of a requirements file.
func readPip(value json.RawMessage) ([]string, error) {
	var pip struct {
		Packages []string `json:"packages"`
		Options  []string `json:"pip_install_options"`
	}
	if json.Unmarshal(value, &pip.Packages) == nil {
		return pip.Packages, nil
	}
	err := json.Unmarshal(value, &pip)
	return append(pip.Options, packages.Requirements(strings.Join(pip.Packages, "\n"))...), err
}

type details struct {
	Key          string             `json:"key,omitempty"`
	Type         string             `json:"type"`
	Entrypoint   string             `json:"entrypoint"`
	SubmissionID string             `json:"submission_id"`
	Driver       driverInfo         `json:"driver_info"`
	Status       yr.SubmissionState `json:"status"`
	Message      string             `json:"message"`
	ErrorType    string             `json:"error_type"`
	StartTime    int64              `json:"start_time"` // milliseconds since 1970
	EndTime      *int64             `json:"end_time"`
	Metadata     map[string]string  `json:"metadata"`
	RuntimeEnv   map[string]any     `json:"runtime_env"`
	AgentAddress string             `json:"driver_agent_http_address"`
	Node         yr.Node            `json:"driver_node_id"`
	ExitCode     *int               `json:"driver_exit_code"`
}

type driverInfo struct {
	ID  string `json:"id"`
	IP  string `json:"node_ip_address"`
	PID string `json:"pid"`
}

func detailsOf(v *yr.SubmissionView) details {
	d := details{
		Key: v.ID, Type: "SUBMISSION", Entrypoint: v.Command, SubmissionID: v.ID, Status: v.State, Message: v.Reason,
		StartTime: v.Submitted.UnixMilli(), Metadata: map[string]string{}, RuntimeEnv: jobs.RuntimeEnv(&v.Submission),
		Node: v.Node, ExitCode: v.ExitCode,
	}
	maps.Copy(d.Metadata, v.Metadata)
	if v.Instance != "" {
		d.Driver = driverInfo{v.Instance, v.NodeIP, strconv.Itoa(v.PID)}
	}
	if !v.Ended.IsZero() {
		d.EndTime = new(v.Ended.UnixMilli())
	}
	if v.Code != yr.OK {
		d.ErrorType = v.Code.String()
	}
	return d
}
