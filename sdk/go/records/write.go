package records

import (
	"context"
	"errors"
	"time"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/sdk/go/session"
)

// Txn is a transaction: all writes happen if all conditions hold, and none otherwise. A transaction may write each key only once.
type Txn struct {
	If []Condition
	Do []Write
}

// Condition requires that a record has a revision; 0 means that the record does not exist. If Lease is set, it requires instead that the
// lease is alive and, if Key is also set, that the record is attached to the lease.
type Condition struct {
	Key      string
	Revision Revision
	Lease    Lease
}

// Write sets the value of a record, or deletes it.
type Write struct {
	Key    string
	Value  []byte
	Delete bool
	Lease  Lease         // the record is deleted when the lease ends
	TTL    time.Duration // the record expires that long after the write; 0: never
}

// Result is the outcome of a transaction.
type Result struct {
	// Held reports whether all conditions held, so that the writes were applied.
	Held     bool
	Revision Revision // of its writes
	// Met holds the record of each condition's key as the transaction saw it, if Held is false. Large values may be omitted.
	Met []Record
}

// Apply runs a transaction. After [ErrUnknown], the transaction may have been applied. After any other error, it was not.
func (c *Client) Apply(ctx context.Context, t Txn) (Result, error) {
	return c.apply(ctx, "write records", t)
}

func (c *Client) apply(ctx context.Context, op string, t Txn) (Result, error) {
	m := &wirepb.RecordTxn{}
	for _, i := range t.If {
		m.Conditions = append(m.Conditions, &wirepb.RecordCondition{Key: []byte(i.Key), Revision: uint64(i.Revision), Lease: uint64(i.Lease)})
	}
	for _, w := range t.Do {
		m.Writes = append(m.Writes, &wirepb.RecordWrite{
			Key: []byte(w.Key), Value: w.Value, Delete: w.Delete, Lease: uint64(w.Lease), TtlMs: w.TTL.Milliseconds(),
		})
	}
	if ctx.Err() != nil {
		return Result{}, yr.Wrap(op, yr.Interrupted, session.Ended(ctx))
	}
	a, err := c.once(ctx, op, &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Apply{Apply: m}})
	switch {
	case err == nil:
	case ctx.Err() != nil, yr.CodeOf(err) == yr.Communication:
		return Result{}, &yr.Error{Op: op, Code: yr.CodeOf(err), Err: errors.Join(ErrUnknown, err)}
	default:
		return Result{}, withCause(err, yr.ObjectNotFound, ErrLeaseGone)
	}
	r := Result{Held: a.GetHeld(), Revision: Revision(a.GetRevision())}
	if !r.Held {
		for _, m := range a.GetRecords() {
			r.Met = append(r.Met, record(m))
		}
	}
	return r, nil
}

// WriteOption modifies a write.
type WriteOption func(*Txn)

// At writes only if the record still has that revision, or for 0 if the record does not exist. Otherwise the error is [ErrChanged].
func At(r Revision) WriteOption {
	return func(t *Txn) { t.If = append(t.If, Condition{Key: t.Do[0].Key, Revision: r}) }
}

// Under attaches the record to a lease.
func Under(l Lease) WriteOption { return func(t *Txn) { t.Do[0].Lease = l } }

// TTL makes the record expire after d.
func TTL(d time.Duration) WriteOption { return func(t *Txn) { t.Do[0].TTL = d } }

// Put writes a record and returns its revision.
func (c *Client) Put(ctx context.Context, key string, value []byte, options ...WriteOption) (Revision, error) {
	return c.write(ctx, "put record "+key, Write{Key: key, Value: value}, options)
}

// Delete deletes a record, whether it exists or not. The one option that makes sense is [At].
func (c *Client) Delete(ctx context.Context, key string, options ...WriteOption) error {
	_, err := c.write(ctx, "delete record "+key, Write{Key: key, Delete: true}, options)
	return err
}

func (c *Client) write(ctx context.Context, op string, w Write, options []WriteOption) (Revision, error) {
	t := Txn{Do: []Write{w}}
	for _, option := range options {
		option(&t)
	}
	r, err := c.apply(ctx, op, t)
	if err == nil && !r.Held {
		err = &yr.Error{Op: op, Code: yr.KeyExists, Err: ErrChanged}
	}
	return r.Revision, err
}
