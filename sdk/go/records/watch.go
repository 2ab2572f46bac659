package records

import (
	"context"
	"iter"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Change is one write. For a deletion, only Key and Revision are set. A value over 256 KiB is omitted, but Size is set; use Get to read the
// value.
type Change struct {
	Record
	Deleted bool
}

// Watch yields every write under a prefix after a revision, usually the revision of a [Page]. It continues across daemon crashes and leader
// changes until ctx ends. It yields an error last, which is [ErrCompacted] if the revision is too old.
func (c *Client) Watch(ctx context.Context, prefix string, after Revision) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		number := c.newWatch()
		defer c.openWatches.Delete(number)
		defer c.session.Send(0, func(dst []byte) []byte {
			return wire.AppendMessage(dst, wire.RecordAsk, 0, &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Unwatch{Unwatch: number}})
		})
		for {
			q := &wirepb.RecordWatch{Number: number, Prefix: []byte(prefix), After: uint64(after)}
			a, err := c.request(ctx, "watch records", &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Watch{Watch: q}})
			if err != nil {
				yield(Change{}, withCause(err, yr.OutOfRange, ErrCompacted))
				return
			}
			for _, m := range a.GetRecords() {
				if !yield(Change{record(m), m.GetDeleted()}, nil) {
					return
				}
			}
			after = Revision(a.GetRevision())
		}
	}
}

// newWatch returns a number that no open watch has. The numbers wrap around.
func (c *Client) newWatch() uint32 {
	for {
		number := c.watches.Add(1)
		if _, taken := c.openWatches.LoadOrStore(number, nil); !taken && number != 0 {
			return number
		}
	}
}
