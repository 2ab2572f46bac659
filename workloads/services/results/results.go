// Package results stores the results of asynchronous calls in the records, where any node can read them.
package results

import (
	"context"
	"encoding/json"
	"time"

	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/share"
	"yr/pkg/yr"
	"yr/workloads/ownership"
)

const (
	prefix = "services/results/"
)

// MayHaveRun is the error of a call that was interrupted and is not safe to retry.
const MayHaveRun = "the node that had the call was lost; the handler may have run. Call again if that does no harm"

type record struct {
	functions.AsyncResult
	Lease     durable.Lease `json:"lease,omitempty"` // of the daemon that accepted the call
	Resumable bool          `json:"kept,omitempty"`  // the request is stored, so another daemon can take over
}

// Store reads and writes results.
type Store struct {
	Records durable.Store
	Member  *ownership.Member
}

// Begin records a running call, in one transaction with the writes that store its request. longest is the call's maximum duration.
func (s Store) Begin(ctx context.Context, r *functions.AsyncResult, longest time.Duration, request ...durable.Write) error {
	lease, err := s.Member.Lease(ctx)
	if err != nil {
		return err
	}
	write, err := record{*r, lease, true}.write(longest + functions.ResultRetention)
	if err == nil {
		_, err = s.Records.Apply(ctx, durable.Txn{Do: append(request, write)})
	}
	return err
}

// End stores the response. A tenant that pays for it does so as long as it is kept.
func (s Store) End(ctx context.Context, tenant yr.Tenant, r *functions.AsyncResult) error {
	write, err := record{AsyncResult: *r}.write(functions.ResultRetention)
	writes := []durable.Write{write}
	if s.Member.Shares.CountsFiles(tenant) {
		charge := share.ChargeKey(share.AsyncResult, tenant, r.ID, int64(len(write.Value)))
		writes = append(writes, durable.Write{Key: charge, TTL: write.TTL})
	}
	if err == nil {
		_, err = s.Records.Apply(ctx, durable.Txn{Do: writes})
	}
	return err
}

func (r record) write(ttl time.Duration) (durable.Write, error) {
	value, err := json.Marshal(r)
	return durable.Write{Key: prefix + r.ID, Value: value, TTL: ttl}, err
}

// Get returns a result, or nil if there is none. A call accepted by an older release counts as failed once its node is gone.
func (s Store) Get(ctx context.Context, id string) (*functions.AsyncResult, error) {
	stored, found, err := s.Records.Get(ctx, prefix+id)
	if !found || err != nil {
		return nil, err
	}
	var r record
	if err := json.Unmarshal(stored.Value, &r); err != nil {
		return nil, err
	}
	if r.State == functions.ResultRunning && !r.Resumable && s.Member.LeaseExpired(ctx, r.Lease) {
		r.State, r.Error = functions.ResultFailed, MayHaveRun
	}
	return &r.AsyncResult, nil
}
