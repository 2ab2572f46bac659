package engine

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"

	"yr/pkg/durable"
	pb "yr/pkg/durable/durablepb"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Register makes a gRPC server answer for voters, one per group. The server must
// accept messages of MaxMessage bytes.
func Register(server grpc.ServiceRegistrar, groups ...*Group) {
	s := &service{groups: make(map[uint32]*Group, len(groups))}
	for _, g := range groups {
		s.groups[g.options.Group] = g
	}
	pb.RegisterRecordsServer(server, s)
}

// service turns messages into calls of the Group that they are for. What a Store
// returns as an error travels in the answer; gRPC's own errors are those of the way.
type service struct {
	pb.UnimplementedRecordsServer
	groups map[uint32]*Group
}

func (s *service) group(number uint32) (*Group, error) {
	g := s.groups[number]
	if g == nil || g.raft == nil {
		return nil, detail(durable.ErrUnavailable, "this node is no voter of group %d", number)
	}
	return g, nil
}

func (s *service) Get(ctx context.Context, r *pb.GetRequest) (*pb.GetAnswer, error) {
	g, err := s.group(r.Group)
	if err != nil {
		return &pb.GetAnswer{Failure: failure(err)}, nil
	}
	return getRequest(ctx, g, r), nil
}

func getRequest(ctx context.Context, g *Group, r *pb.GetRequest) *pb.GetAnswer {
	record, ok, err := g.Get(ctx, string(r.Key))
	if err != nil || !ok {
		return &pb.GetAnswer{Failure: failure(err)}
	}
	return &pb.GetAnswer{Record: encodeRecord(record)}
}

func (s *service) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeAnswer, error) {
	g, err := s.group(r.Group)
	if err != nil {
		return &pb.RangeAnswer{Failure: failure(err)}, nil
	}
	return rangeRequest(ctx, g, r), nil
}

func rangeRequest(ctx context.Context, g *Group, r *pb.RangeRequest) *pb.RangeAnswer {
	p, err := g.Range(ctx, string(r.From), string(r.To), int(r.Limit))
	return &pb.RangeAnswer{Failure: failure(err), Records: encodeRecords(p.Records), More: p.More, Revision: uint64(p.Revision)}
}

func (s *service) Apply(ctx context.Context, r *pb.ApplyRequest) (*pb.ApplyAnswer, error) {
	g, err := s.group(r.Group)
	if err != nil {
		return &pb.ApplyAnswer{Failure: failure(err)}, nil
	}
	return applyRequest(ctx, g, r, decodeTxn(r)), nil
}

// applyRequest applies t, which is the transaction of r.
func applyRequest(ctx context.Context, g *Group, r *pb.ApplyRequest, t durable.Txn) *pb.ApplyAnswer {
	if err := g.stallError(); err != nil {
		return &pb.ApplyAnswer{Failure: failure(err)}
	}
	named := request{sequence: r.Sequence, seen: r.Seen}
	copy(named.client[:], r.Client)
	result, err := g.apply(ctx, t, named)
	return &pb.ApplyAnswer{
		Failure: failure(err), Ok: result.OK, Revision: uint64(result.Revision),
		Current: encodeRecords(result.Current), Answered: g.fsm.m.tickets.Load(),
	}
}

func (s *service) Grant(ctx context.Context, r *pb.GrantRequest) (*pb.GrantAnswer, error) {
	g, err := s.group(r.Group)
	if err != nil {
		return &pb.GrantAnswer{Failure: failure(err)}, nil
	}
	lease, err := g.Grant(ctx, time.Duration(r.TtlNanos))
	return &pb.GrantAnswer{Failure: failure(err), Lease: uint64(lease)}, nil
}

func (s *service) Renew(ctx context.Context, r *pb.LeaseRequest) (*pb.LeaseAnswer, error) {
	g, err := s.group(r.Group)
	if err == nil {
		err = g.Renew(ctx, durable.Lease(r.Lease))
	}
	return &pb.LeaseAnswer{Failure: failure(err)}, nil
}

func (s *service) Revoke(ctx context.Context, r *pb.LeaseRequest) (*pb.LeaseAnswer, error) {
	g, err := s.group(r.Group)
	if err == nil {
		err = g.Revoke(ctx, durable.Lease(r.Lease))
	}
	return &pb.LeaseAnswer{Failure: failure(err)}, nil
}

// signOfLife is how often a quiet watch speaks, so that a client notices a leader
// that is cut off.
const signOfLife = 500 * time.Millisecond

// untilSignOfLife has all watches speak at the same moment, so that those of one node share a packet.
func untilSignOfLife() time.Duration { return retry.UntilTick(signOfLife) }

func (s *service) Watch(r *pb.WatchRequest, stream grpc.ServerStreamingServer[pb.WatchAnswer]) error {
	g, err := s.group(r.Group)
	if err != nil {
		return stream.Send(&pb.WatchAnswer{Failure: failure(err)})
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	changes, err := g.Watch(ctx, string(r.Prefix), durable.Revision(r.After))
	if err != nil {
		return stream.Send(&pb.WatchAnswer{Failure: failure(err)})
	}
	// An empty answer says that the watch stands, at first and every signOfLife.
	if err := stream.Send(&pb.WatchAnswer{}); err != nil {
		return err
	}
	tick := time.NewTimer(untilSignOfLife())
	defer tick.Stop()
	for {
		var c durable.Changes
		var open bool
		select {
		case c, open = <-changes:
			if !open {
				return nil
			}
		case <-tick.C:
			tick.Reset(untilSignOfLife())
		}
		a := &pb.WatchAnswer{Failure: failure(c.Err), Revision: uint64(c.Revision), Events: make([]*pb.Event, len(c.Events))}
		for i, e := range c.Events {
			a.Events[i] = &pb.Event{Record: encodeRecord(e.Record), Deleted: e.Deleted}
		}
		if err := stream.Send(a); err != nil {
			return err
		}
	}
}

func encodeRecord(r durable.Record) *pb.Record {
	return &pb.Record{Key: []byte(r.Key), Value: r.Value, Size: r.Size, Revision: uint64(r.Revision), Created: uint64(r.Created), Lease: uint64(r.Lease)}
}

func encodeRecords(records []durable.Record) []*pb.Record {
	out := make([]*pb.Record, len(records))
	for i, r := range records {
		out[i] = encodeRecord(r)
	}
	return out
}

func decodeRecord(r *pb.Record) durable.Record {
	return durable.Record{Key: string(r.GetKey()), Value: r.GetValue(), Size: r.GetSize(), Revision: durable.Revision(r.GetRevision()), Created: durable.Revision(r.GetCreated()), Lease: durable.Lease(r.GetLease())}
}

func decodeRecords(records []*pb.Record) []durable.Record {
	if len(records) == 0 {
		return nil
	}
	out := make([]durable.Record, len(records))
	for i, r := range records {
		out[i] = decodeRecord(r)
	}
	return out
}

func decodeTxn(r *pb.ApplyRequest) durable.Txn {
	t := durable.Txn{UseReserve: r.UseReserve}
	for _, c := range r.Conditions {
		t.If = append(t.If, durable.Condition{Key: string(c.GetKey()), Revision: durable.Revision(c.GetRevision()), Lease: durable.Lease(c.GetLease())})
	}
	for _, w := range r.Writes {
		t.Do = append(t.Do, durable.Write{Key: string(w.GetKey()), Value: w.GetValue(), Lease: durable.Lease(w.GetLease()), TTL: time.Duration(w.GetTtlNanos()), Delete: w.GetDelete()})
	}
	return t
}

// encodeTxn sets the conditions and writes of a request.
func encodeTxn(r *pb.ApplyRequest, t durable.Txn) {
	r.Conditions, r.Writes = make([]*pb.Condition, len(t.If)), make([]*pb.Write, len(t.Do))
	r.UseReserve = t.UseReserve
	for i, c := range t.If {
		r.Conditions[i] = &pb.Condition{Key: []byte(c.Key), Revision: uint64(c.Revision), Lease: uint64(c.Lease)}
	}
	for i, w := range t.Do {
		r.Writes[i] = &pb.Write{Key: []byte(w.Key), Value: w.Value, Lease: uint64(w.Lease), TtlNanos: int64(w.TTL), Delete: w.Delete}
	}
}

// kinds pairs the errors of a Store with their numbers on the wire. The first that
// an error is, counts.
var kinds = []struct {
	kind pb.Failure_Kind
	err  *yr.Error
}{
	{pb.Failure_FORGOTTEN, errForgotten},
	{pb.Failure_UNKNOWN, durable.ErrUnknown},
	{pb.Failure_NOT_LEADER, durable.ErrNotLeader},
	{pb.Failure_UNAVAILABLE, durable.ErrUnavailable},
	{pb.Failure_LIMIT, durable.ErrLimit},
	{pb.Failure_COMPACTED, durable.ErrCompacted},
	{pb.Failure_LEASE_GONE, durable.ErrLeaseGone},
	{pb.Failure_CORRUPT, durable.ErrCorrupt},
	{pb.Failure_FAILED, durable.ErrFailed},
	{pb.Failure_CLOSED, durable.ErrClosed},
	{pb.Failure_FORMAT, durable.ErrFormat},
}

func failure(err error) *pb.Failure {
	if err == nil {
		return nil
	}
	f := &pb.Failure{Code: int32(yr.CodeOf(err)), Message: err.Error()}
	for _, k := range kinds {
		if errors.Is(err, k.err) {
			f.Kind = k.kind
			break
		}
	}
	var elsewhere *NotLeaderError
	if errors.As(err, &elsewhere) {
		f.Leader = elsewhere.Leader
	}
	return f
}

// failureError is the inverse of failure.
func failureError(f *pb.Failure) error {
	if f == nil {
		return nil
	}
	if f.Kind == pb.Failure_NOT_LEADER {
		return &NotLeaderError{Leader: f.Leader}
	}
	e := &yr.Error{Op: "records", Code: yr.Code(f.Code), Msg: f.Message}
	for _, k := range kinds {
		if f.Kind == k.kind {
			e.Err = k.err
		}
	}
	return e
}
