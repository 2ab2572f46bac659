package functions

// The result of an asynchronous call, as nodes store it and clients read it.

import "time"

// ResultRetention is how long a result is kept after the end of its call.
const ResultRetention = time.Hour

// The states of a call.
const (
	ResultRunning   = "running"
	ResultCompleted = "completed"
	ResultFailed    = "failed"
)

// AsyncResult is the state of a call, and its response once there is one.
type AsyncResult struct {
	ID        string            `json:"requestId"`
	State     string            `json:"status"`
	Status    int               `json:"statusCode"`
	Body      []byte            `json:"respBody"`
	Headers   map[string]string `json:"respHeaders"`
	Created   time.Time         `json:"createdAt"`
	Completed *time.Time        `json:"completedAt"`
	Error     string            `json:"error"`
}
