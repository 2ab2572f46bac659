// Package records stores small values durably on the masters' disks.
//
// A record is on the disks of a majority of the masters when a write returns. It has a revision, which grows with every write, so that
// programs can compare and swap. Use keys (package datasystem) for data that is large or may be lost.
//
//	rs := client.Records()
//	r, err := rs.Get(ctx, "orders/7")
//	_, err = rs.Put(ctx, r.Key, paid, records.At(r.Revision))
//	if errors.Is(err, records.ErrChanged) { ... } // read it again
//
// Every tenant has records of its own.
package records

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/sdk/go/session"
)

var (
	// ErrNotFound is the cause of an error about a record that does not exist.
	ErrNotFound = errors.New("there is no such record")
	// ErrChanged is the cause of an error about a condition that did not hold.
	ErrChanged = errors.New("the record has another revision")
	// ErrUnknown means that no response arrived in time, so the write may have been applied or may be applied later. Read the record to find
	// out.
	ErrUnknown = errors.New("it is unknown whether this was written")
	// ErrCompacted means that the revision of a watch is too old: read the records again, and watch from there.
	ErrCompacted = errors.New("what happened since that revision is not known any more")
	// ErrLeaseGone is the cause of an error about a lease that has ended.
	ErrLeaseGone = errors.New("the lease has ended")
)

// MaxValue is the size in bytes of the largest value.
const MaxValue = 8 << 20

// Revision counts the transactions of a cluster. All writes of a transaction have the same revision.
type Revision uint64

// Lease identifies a lease, which expires unless it is renewed. Records attached to a lease are deleted when it expires.
type Lease uint64

// Record is a value as it was read.
type Record struct {
	Key      string
	Value    []byte
	Size     int      // of the value, even if a [Change] omits the value
	Revision Revision // of the last write; 0: there is no such record
	Created  Revision // of the write that created the key; usable as a lock's fencing token
	Lease    Lease
}

// Client uses the records of one tenant. Its methods may be called by many goroutines.
type Client struct {
	session     *session.Session
	watches     atomic.Uint32 // the number of the last watch
	openWatches sync.Map      // their numbers
}

// Over returns a client that uses an existing session and does not own it. See [yr/sdk/go/yr.Client.Records].
func Over(s *session.Session) *Client { return &Client{session: s} }

// Get reads a record.
func (c *Client) Get(ctx context.Context, key string) (Record, error) {
	a, err := c.request(ctx, "get record "+key, &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Get{Get: []byte(key)}})
	if err != nil {
		return Record{}, err
	}
	if len(a.GetRecords()) == 0 {
		return Record{}, &yr.Error{Op: "get record " + key, Code: yr.ObjectNotFound, Err: ErrNotFound}
	}
	return record(a.GetRecords()[0]), nil
}

// Page is a part of a range, as of Revision. To follow the range, watch after that revision.
type Page struct {
	Records  []Record
	More     bool // more records follow
	Revision Revision
}

// Range reads the records with from <= key < to, in order. An empty to means no upper bound. A page has at most limit records (0: 1000),
// and about 4 MiB of values.
func (c *Client) Range(ctx context.Context, from, to string, limit int) (Page, error) {
	q := &wirepb.RecordRange{From: []byte(from), To: []byte(to), Limit: uint32(max(0, limit))} //nolint:gosec // the daemon has a limit of its own
	a, err := c.request(ctx, "read records", &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Range{Range: q}})
	if err != nil {
		return Page{}, err
	}
	p := Page{More: a.GetMore(), Revision: Revision(a.GetRevision())}
	for _, m := range a.GetRecords() {
		p.Records = append(p.Records, record(m))
	}
	return p, nil
}

// List iterates over the records whose keys begin with a prefix, in order. Records that are written meanwhile may be missing.
func (c *Client) List(ctx context.Context, prefix string) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		for from, end := prefix, prefixEnd(prefix); ; {
			p, err := c.Range(ctx, from, end, 0)
			if err != nil {
				yield(Record{}, err)
				return
			}
			for _, r := range p.Records {
				if !yield(r, nil) {
					return
				}
				from = r.Key + "\x00"
			}
			if !p.More {
				return
			}
		}
	}
}

// prefixEnd returns the first key after all keys with a prefix, or "" if there is none.
func prefixEnd(prefix string) string {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			return prefix[:i] + string([]byte{prefix[i] + 1})
		}
	}
	return ""
}

// Grant makes a lease that ends when it is not renewed for ttl.
func (c *Client) Grant(ctx context.Context, ttl time.Duration) (Lease, error) {
	a, err := c.request(ctx, "grant a lease", &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Grant{Grant: ttl.Milliseconds()}})
	return Lease(a.GetLease()), err
}

// Renew restarts the TTL of a lease. It returns [ErrLeaseGone] if the lease has ended.
func (c *Client) Renew(ctx context.Context, lease Lease) error {
	_, err := c.request(ctx, "renew a lease", &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Renew{Renew: uint64(lease)}})
	return withCause(err, yr.ObjectNotFound, ErrLeaseGone)
}

// Revoke ends a lease now, and deletes its records.
func (c *Client) Revoke(ctx context.Context, lease Lease) error {
	_, err := c.request(ctx, "revoke a lease", &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Revoke{Revoke: uint64(lease)}})
	return err
}

// request sends an idempotent request.
func (c *Client) request(ctx context.Context, op string, m *wirepb.RecordAsk) (*wirepb.RecordAnswer, error) {
	for {
		a, err := c.once(ctx, op, m)
		if !errors.Is(err, session.ErrBroken) {
			return a, err
		}
	}
}

// defaultTimeout bounds a request whose context has no deadline.
const defaultTimeout = time.Minute

func (c *Client) once(ctx context.Context, op string, m *wirepb.RecordAsk) (*wirepb.RecordAnswer, error) {
	left := defaultTimeout
	if at, ok := ctx.Deadline(); ok {
		left = time.Until(at)
	}
	m.TimeoutMs = uint32(max(1, left.Milliseconds())) //nolint:gosec // days
	if proto.Size(m) > wire.MaxBody {
		return nil, yr.E(op, yr.ParamInvalid, "a transaction has at most %d bytes", wire.MaxBody)
	}
	a, err := c.session.Ask(ctx, 0, func(dst []byte, corr uint64) []byte { return wire.AppendMessage(dst, wire.RecordAsk, corr, m) }, nil)
	if err != nil {
		return nil, yr.Wrap(op, yr.Communication, err)
	}
	response := &wirepb.RecordAnswer{}
	if err := wire.DecodeMessage(wire.RecordAnswer, a.Body, response); err != nil {
		return nil, err
	}
	if st := response.GetStatus(); st.GetCode() != 0 {
		return nil, &yr.Error{Op: op, Code: yr.Code(st.GetCode()), Msg: st.GetMessage()}
	}
	return response, nil
}

// withCause attaches cause to err if err has the given code.
func withCause(err error, code yr.Code, cause error) error {
	if known := (*yr.Error)(nil); errors.As(err, &known) && known.Code == code && known.Err == nil {
		known.Msg, known.Err = "", cause
	}
	return err
}

func record(m *wirepb.Record) Record {
	return Record{
		Key: string(m.GetKey()), Value: m.GetValue(), Size: int(m.GetSize()), //nolint:gosec // at most MaxValue
		Revision: Revision(m.GetRevision()), Created: Revision(m.GetCreated()), Lease: Lease(m.GetLease()),
	}
}
