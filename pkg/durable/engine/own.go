package engine

// A client reaches the voter of its own process without gRPC while that voter leads. Such a watch needs no keep-alives,
// because it has no connection that could fail.

import (
	"bytes"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"yr/pkg/durable"
	pb "yr/pkg/durable/durablepb"
)

// ownLeader returns the voter of this process if it leads, and otherwise nil.
func (c *Client) ownLeader() *Group {
	if c.options.Own == nil {
		return nil
	}
	if own := c.options.Own(); own != nil && own.leading.Load() != nil {
		return own
	}
	return nil
}

func cloneTxn(t durable.Txn) durable.Txn {
	t.If, t.Do = slices.Clone(t.If), slices.Clone(t.Do)
	for i := range t.Do {
		t.Do[i].Value = bytes.Clone(t.Do[i].Value)
	}
	return t
}

// readRecord asks once for a record.
func (c *Client) readRecord(ctx context.Context, records pb.RecordsClient, r *pb.GetRequest) (*pb.GetAnswer, error) {
	own := c.ownLeader()
	if own == nil {
		return records.Get(ctx, r)
	}
	a := getRequest(ctx, own, r)
	if a.GetFailure() != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return proto.CloneOf(a), nil // the caller may change the bytes
}

// readRange asks once for a page.
func (c *Client) readRange(ctx context.Context, records pb.RecordsClient, r *pb.RangeRequest) (*pb.RangeAnswer, error) {
	own := c.ownLeader()
	if own == nil {
		return records.Range(ctx, r)
	}
	a := rangeRequest(ctx, own, r)
	if a.GetFailure() != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return proto.CloneOf(a), nil // the caller may change the bytes
}

// followOwn passes on the changes of a watch of the own voter, until that watch ends.
func followOwn(ctx context.Context, watch <-chan durable.Changes, after *durable.Revision, out chan<- durable.Changes) error {
	for changes := range watch {
		if changes.Err != nil {
			return changes.Err
		}
		changes.Events = slices.Clone(changes.Events)
		for i := range changes.Events {
			e := &changes.Events[i]
			e.Value = bytes.Clone(e.Value) // all watchers share the original
		}
		select {
		case out <- changes:
			*after = changes.Revision
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return durable.ErrClosed
}
