// Package results keeps what became of asynchronous calls in the records, where every node finds it.
package results

import (
	"context"
	"encoding/json"
	"time"

	"yr/pkg/durable"
	"yr/workloads/ownership"
)

const (
	prefix = "services/results/"
	// Retention is how long a result is kept after the end of its call.
	Retention = time.Hour
)

// MayHaveRun is the error of a call that cannot be made again.
const MayHaveRun = "the node that had the call was lost; the handler may have run. Call again if that does no harm"

// The states of a call.
const (
	Running   = "running"
	Completed = "completed"
	Failed    = "failed"
)

// Result is a call, and its answer once it has one.
type Result struct {
	ID        string            `json:"requestId"`
	State     string            `json:"status"`
	Status    int               `json:"statusCode"`
	Body      []byte            `json:"respBody"`
	Headers   map[string]string `json:"respHeaders"`
	Created   time.Time         `json:"createdAt"`
	Completed *time.Time        `json:"completedAt"`
	Error     string            `json:"error"`
}

type record struct {
	Result
	Lease     durable.Lease `json:"lease,omitempty"` // of the daemon that took the call
	Resumable bool          `json:"kept,omitempty"`  // with its request, so it does not end with that daemon
}

// Store is the results of a cluster.
type Store struct {
	Records durable.Store
	Member  *ownership.Member
}

// Begin notes a call that runs for at most so long, together with the records that keep its request.
func (s Store) Begin(ctx context.Context, r *Result, longest time.Duration, request ...durable.Write) error {
	lease, err := s.Member.Lease(ctx)
	if err != nil {
		return err
	}
	return s.write(ctx, record{*r, lease, true}, longest+Retention, request...)
}

// End keeps the answer.
func (s Store) End(ctx context.Context, r *Result) error {
	return s.write(ctx, record{Result: *r}, Retention)
}

func (s Store) write(ctx context.Context, r record, ttl time.Duration, more ...durable.Write) error {
	value, err := json.Marshal(r)
	if err == nil {
		_, err = s.Records.Apply(ctx, durable.Txn{Do: append(more, durable.Write{Key: prefix + r.ID, Value: value, TTL: ttl})})
	}
	return err
}

// Get returns a result; nil if there is none. A call of a released version has failed when its node is gone.
func (s Store) Get(ctx context.Context, id string) (*Result, error) {
	stored, found, err := s.Records.Get(ctx, prefix+id)
	if !found || err != nil {
		return nil, err
	}
	var r record
	if err := json.Unmarshal(stored.Value, &r); err != nil {
		return nil, err
	}
	if r.State == Running && !r.Resumable && s.Member.LeaseExpired(ctx, r.Lease) {
		r.State, r.Error = Failed, MayHaveRun
	}
	return &r.Result, nil
}
