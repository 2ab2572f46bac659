package multinode

import (
	"maps"
	"unicode/utf8"

	"yr/workloads/tasks"
)

// Converts records to the client's JSON. Its enumerations are closed, and "TEST" is the only worker type that is not Amazon's.

const running, terminated = "RUNNING", "TERMINATED"

var outcomes = map[tasks.State]string{tasks.Succeeded: "SUCCEEDED", tasks.Failed: "FAILED", tasks.Stopped: "ABORTED"}

func joined(first fields, more ...fields) fields {
	for _, f := range more {
		maps.Copy(first, f)
	}
	return first
}

func seconds(t tasks.Time) any { return orNull(t.Time().Unix()) }

func orNull[T comparable](v T) any {
	if v == *new(T) {
		return nil
	}
	return v
}

// textOf returns a value as text, or "" for a pickle of yr.task.
func textOf(value []byte) string {
	if !utf8.Valid(value) {
		return ""
	}
	return string(value)
}

func projectJSON(p *tasks.Project) fields {
	return fields{"project_name": p.Name, "creation_time": seconds(p.Created), "deletion_request_time": seconds(p.Deleted)}
}

func versionJSON(v *tasks.Version) fields {
	functions := []fields{}
	for _, f := range v.Functions {
		functions = append(functions, joined(specJSON(f), fields{"function_name": f.Name, "docker_image": f.Environment.Source}))
	}
	return fields{"project_name": v.Project, "version_id": v.ID, "creation_time": seconds(v.Created), "functions": functions}
}

func namesJSON(f *tasks.Function) fields {
	return fields{"project_name": f.Project, "version_id": f.Version, "function_name": f.Name}
}

func specJSON(f *tasks.Function) fields {
	timeout := maxTimeout
	if f.Policy.Lifetime > 0 {
		timeout = int(f.Policy.Lifetime) - wholeSecond
	}
	return fields{
		"resource_spec":   resourceSpec{f.Environment.CPU / 1000, f.Environment.Memory / 1024, f.Policy.Concurrency},
		"execution_spec":  executionSpec{&f.Policy.Retries, timeout},
		"function_status": "READY", "prepared_function_details": fields{"type": "TEST", "identifier": f.Environment.WorkingDir},
	}
}

func statusOf(v *tasks.Invocation) string {
	if v.Ended != 0 {
		return terminated
	}
	return running
}

func stateJSON(v *tasks.Invocation) fields {
	return fields{
		"invocation_id": v.ID, "invocation_status": statusOf(v), "cancellation_request_time": seconds(v.Cancelled),
		"creation_time": seconds(v.Created), "last_update_time": seconds(max(v.Created, v.Cancelled, v.Ended)),
	}
}

func attemptJSON(v *tasks.Invocation, index int) fields {
	a, id := &v.Attempts[index], executionID(v.ID, index)
	object := fields{
		"execution_id": id, "worker_status": running, "worker_details": nil, "outcome": nil,
		"output": orNull(textOf(a.Output)), "error_message": orNull(a.Error),
		"creation_time": seconds(a.Created), "execution_start_time": seconds(a.Started), "execution_finish_time": seconds(a.Finished),
		"termination_signal_time": seconds(a.StopRequested), "last_update_time": seconds(max(a.Created, a.Started, a.Updated, a.StopRequested, a.Finished, a.Ended)),
	}
	if a.Ended != 0 {
		object["worker_status"] = terminated
	}
	if a.Worker != "" {
		object["worker_details"] = fields{"type": "TEST", "identifier": a.Worker, "logs_identifier": id}
	}
	if a.Finished != 0 {
		object["outcome"] = outcomes[a.Outcome]
	}
	return object
}

// pendingJSON is the next execution of an invocation that no present node can hold. Its error message is the only text
// that Multinode's client shows for a pending invocation.
func pendingJSON(v *tasks.Invocation, reason string) fields {
	next := &tasks.Invocation{ID: v.ID, Attempts: make([]tasks.Attempt, len(v.Attempts)+1)}
	next.Attempts[len(v.Attempts)] = tasks.Attempt{Created: v.Created, Error: reason}
	object := attemptJSON(next, len(v.Attempts))
	object["worker_status"] = "PENDING"
	return object
}
