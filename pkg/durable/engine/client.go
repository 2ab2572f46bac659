package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"

	"yr/pkg/durable"
	pb "yr/pkg/durable/durablepb"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// ClientOptions say where a group is.
type ClientOptions struct {
	Group uint32
	// Voters are the addresses of some or all voters, asked for whenever no leader is known.
	Voters func() []string
	// Dial opens an authenticated connection to a node's gRPC server.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Own returns the open voter of this process, or nil. While that leads, transactions, reads and watches reach it
	// without gRPC. May be nil.
	Own func() *Group
	// Patience is how long one voter may take to answer before another is tried; 0: DefaultPatience.
	Patience time.Duration
}

// DefaultPatience is well above a failover and an ordinary stall.
const DefaultPatience = 3 * time.Second

// Client is a Store on any node: it finds the leader, follows it, and tries again
// until ctx ends. A transaction is applied once however often it had to be sent:
// every one carries the client's name and a number, by which the group knows a retry.
type Client struct {
	options ClientOptions
	name    clientID

	sequence atomic.Uint64
	seen     atomic.Uint64 // ApplyAnswer.answered, the highest
	learned  atomic.Bool   // seen is set

	life context.Context
	end  context.CancelFunc
	wg   sync.WaitGroup

	mu     sync.Mutex // protects what follows
	conns  map[string]*grpc.ClientConn
	leader string // the address that was last right; "" unknown
	turn   int    // which voter is tried next
}

// NewClient makes a closed Client.
func NewClient(o ClientOptions) *Client {
	if o.Patience == 0 {
		o.Patience = DefaultPatience
	}
	return &Client{options: o, conns: make(map[string]*grpc.ClientConn)}
}

// Open gives the client its name. It connects when it is first used.
func (c *Client) Open(context.Context) error {
	if _, err := rand.Read(c.name[:]); err != nil {
		return err
	}
	c.life, c.end = context.WithCancel(context.Background())
	return nil
}

// Close ends all watches and connections.
func (c *Client) Close(context.Context) error {
	c.end()
	c.mu.Lock()
	var errs []error
	for _, conn := range c.conns {
		errs = append(errs, conn.Close())
	}
	clear(c.conns)
	c.mu.Unlock()
	c.wg.Wait()
	return errors.Join(errs...)
}

// pick says which voter to ask: the leader, or the voters in turn.
func (c *Client) pick() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader != "" {
		return c.leader
	}
	voters := c.options.Voters()
	if len(voters) == 0 {
		return ""
	}
	c.turn++
	return voters[c.turn%len(voters)]
}

// learn notes who answered or was pointed at; "" forgets a leader that did not.
func (c *Client) learn(asked, leader string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if leader != "" || c.leader == asked {
		c.leader = leader
	}
}

// connect returns when the connection to a voter stands, so that what fails before
// is known not to have been sent.
func (c *Client) connect(ctx context.Context, address string) (*grpc.ClientConn, error) {
	c.mu.Lock()
	conn := c.conns[address]
	if conn == nil {
		if c.life.Err() != nil {
			c.mu.Unlock()
			return nil, durable.ErrClosed
		}
		var err error
		conn, err = grpc.NewClient("passthrough:///"+address,
			grpc.WithTransportCredentials(insecure.NewCredentials()), // Dial authenticates
			grpc.WithContextDialer(c.options.Dial),
			grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window),
			// A voter that swallows connections must not hold one back after it is well again.
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: firstPause, Multiplier: 2, Jitter: 0.2, MaxDelay: lastPause},
				MinConnectTimeout: c.options.Patience,
			}),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(durable.MaxMessage), grpc.MaxCallSendMsgSize(durable.MaxMessage)))
		if err != nil {
			c.mu.Unlock()
			return nil, err
		}
		c.conns[address] = conn
	}
	c.mu.Unlock()
	for {
		state := conn.GetState()
		switch state {
		case connectivity.Ready:
			return conn, nil
		case connectivity.Shutdown:
			return nil, durable.ErrClosed
		case connectivity.TransientFailure:
			conn.ResetConnectBackoff()
			return nil, detail(durable.ErrUnavailable, "no connection to %s", address)
		case connectivity.Idle:
			conn.Connect()
		case connectivity.Connecting:
		}
		if !conn.WaitForStateChange(ctx, state) {
			return nil, ctx.Err()
		}
	}
}

// attempt is one question to one voter. It returns the Store's error of the answer,
// or an error of the way.
type attempt func(ctx context.Context, records pb.RecordsClient) (*pb.Failure, error)

const (
	firstPause = 10 * time.Millisecond
	lastPause  = 250 * time.Millisecond
)

// effect says whether a request can change the records. Only such a request can have an unknown outcome.
type effect bool

const (
	readOnly effect = false
	mayWrite effect = true
)

// ask tries until an answer counts. size is how many bytes may travel. If it fails
// with ErrUnavailable nothing was done; with ErrUnknown it cannot tell.
func (c *Client) ask(ctx context.Context, e effect, size int, try attempt) error {
	if ctx.Err() != nil {
		return refused(ctx)
	}
	sent := false // to somebody who did not say what became of it
	backoff := retry.Backoff{Min: firstPause, Max: lastPause}
	for {
		err := c.askOnce(ctx, size, try, &sent)
		sent = sent && e == mayWrite
		switch {
		case err == nil:
			return nil
		case errors.Is(err, durable.ErrUnavailable) && yr.CodeOf(err) == yr.DiskFull && !sent:
			return err // a majority has no room for a large value, and waiting makes none
		case durable.IsRefusal(err) && sent:
			return detail(durable.ErrUnknown, "an earlier attempt got no answer, and the last one was refused (%v)", err)
		case errors.Is(err, errForgotten) && !sent:
			// New to the group, only numbered long ago: seen is fresh now.
		case errors.Is(err, durable.ErrUnknown) && !errors.Is(err, errForgotten),
			errors.Is(err, durable.ErrNotLeader), errors.Is(err, durable.ErrUnavailable), errors.Is(err, durable.ErrFailed),
			errors.Is(err, durable.ErrClosed) && c.life.Err() == nil:
		default:
			return err
		}
		var elsewhere *NotLeaderError
		if errors.As(err, &elsewhere) && elsewhere.Leader != "" && backoff.Failures() == 0 {
			backoff.Next() // the first hint is followed at once
			continue
		}
		select {
		case <-time.After(backoff.Next()):
		case <-ctx.Done():
			return ended(ctx, sent, err)
		case <-c.life.Done():
			return durable.ErrClosed
		}
		if ctx.Err() != nil {
			return ended(ctx, sent, err)
		}
	}
}

func ended(ctx context.Context, sent bool, last error) error {
	sentinel := durable.ErrUnavailable
	if sent {
		sentinel = durable.ErrUnknown
	}
	return &yr.Error{Op: sentinel.Op, Code: sentinel.Code, Msg: "the last voter that was asked: " + last.Error() + "; " + yr.RecoveryAdvice, Err: errors.Join(sentinel, ctx.Err())}
}

func (c *Client) askOnce(ctx context.Context, size int, try attempt, sent *bool) error {
	if c.life.Err() != nil {
		return durable.ErrClosed
	}
	address := c.pick()
	if address == "" {
		return durable.ErrUnavailable
	}
	const bytesPerSecond = 8 << 20
	ctx, cancel := context.WithTimeout(ctx, c.options.Patience+time.Duration(size/bytesPerSecond)*time.Second)
	defer cancel()
	conn, err := c.connect(ctx, address)
	if err != nil {
		c.learn(address, "")
		return detail(durable.ErrUnavailable, "no connection to %s: %v", address, err)
	}
	f, err := try(ctx, pb.NewRecordsClient(conn))
	if err != nil {
		*sent = true
		c.learn(address, "")
		return detail(durable.ErrUnknown, "no answer from %s: %v", address, err)
	}
	err = failureError(f)
	var elsewhere *NotLeaderError
	switch {
	case errors.As(err, &elsewhere):
		c.learn(address, elsewhere.Leader)
	case errors.Is(err, durable.ErrUnknown) && !errors.Is(err, errForgotten):
		*sent = true
		c.learn(address, "")
	case err == nil:
		c.learn(address, address)
	case errors.Is(err, durable.ErrFailed), errors.Is(err, durable.ErrClosed), errors.Is(err, durable.ErrUnavailable):
		c.learn(address, "")
	}
	return err
}

// Get implements Store.
func (c *Client) Get(ctx context.Context, key string) (r durable.Record, ok bool, err error) {
	err = c.ask(ctx, readOnly, durable.MaxInline, func(ctx context.Context, records pb.RecordsClient) (*pb.Failure, error) {
		a, err := c.readRecord(ctx, records, &pb.GetRequest{Group: c.options.Group, Key: []byte(key)})
		if ok = a.GetRecord() != nil; ok {
			r = decodeRecord(a.Record)
		}
		return a.GetFailure(), err
	})
	return r, ok && err == nil, err
}

// Range implements Store.
func (c *Client) Range(ctx context.Context, from, to string, limit int) (p durable.Page, err error) {
	err = c.ask(ctx, readOnly, pageBytes, func(ctx context.Context, records pb.RecordsClient) (*pb.Failure, error) {
		a, err := c.readRange(ctx, records, &pb.RangeRequest{Group: c.options.Group, From: []byte(from), To: []byte(to), Limit: int64(limit)})
		p = durable.Page{Records: decodeRecords(a.GetRecords()), More: a.GetMore(), Revision: durable.Revision(a.GetRevision())}
		return a.GetFailure(), err
	})
	return p, err
}

// Apply implements Store.
func (c *Client) Apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	if err := validTxn(t); err != nil {
		return durable.Result{}, err
	}
	if !c.learned.Load() {
		// Requests are numbered against what the group had answered before.
		if _, err := c.send(ctx, readOnly, durable.Txn{}, nil); err != nil {
			return durable.Result{}, err
		}
		c.learned.Store(true)
	}
	for {
		// The group remembers that it has refused a transaction, but not what the conditions saw. Nothing was
		// written, so a repeated request that gets such an answer is sent as a new one.
		result, err := c.send(ctx, mayWrite, t, c.name[:])
		if err != nil || result.OK || len(result.Current) == len(t.If) {
			return result, err
		}
	}
}

func (c *Client) send(ctx context.Context, e effect, t durable.Txn, name []byte) (result durable.Result, err error) {
	r := &pb.ApplyRequest{Group: c.options.Group, Client: name, Sequence: c.sequence.Add(1), Seen: c.seen.Load()}
	size := 0
	for _, w := range t.Do {
		size += len(w.Value)
	}
	err = c.ask(ctx, e, size, func(ctx context.Context, records pb.RecordsClient) (*pb.Failure, error) {
		a, err := c.deliver(ctx, records, r, t)
		if err != nil {
			return nil, err
		}
		c.saw(a.Answered)
		if a.GetFailure().GetKind() == pb.Failure_FORGOTTEN {
			// Used only if this was never sent before: see ask.
			r.Seen = a.Answered
		}
		result = durable.Result{OK: a.Ok, Revision: durable.Revision(a.Revision), Current: decodeRecords(a.Current)}
		return a.Failure, nil
	})
	if err != nil {
		return durable.Result{}, err
	}
	return result, nil
}

// deliver sends a transaction once. The group knows it as a retry whichever way it took before.
func (c *Client) deliver(
	ctx context.Context, records pb.RecordsClient, r *pb.ApplyRequest, t durable.Txn,
) (*pb.ApplyAnswer, error) {
	own := c.ownLeader()
	if own == nil {
		encodeTxn(r, t)
		return records.Apply(ctx, r)
	}
	a := applyRequest(ctx, own, r, cloneTxn(t)) // a proposal may outlive this call, and the caller's bytes
	if a.GetFailure() != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return a, nil
}

func (c *Client) saw(answered uint64) {
	for {
		seen := c.seen.Load()
		if seen >= answered || c.seen.CompareAndSwap(seen, answered) {
			return
		}
	}
}

// Grant implements Store. A retry may leave a second lease behind, which ends by itself.
func (c *Client) Grant(ctx context.Context, ttl time.Duration) (lease durable.Lease, err error) {
	err = c.ask(ctx, mayWrite, 0, func(ctx context.Context, records pb.RecordsClient) (*pb.Failure, error) {
		a, err := records.Grant(ctx, &pb.GrantRequest{Group: c.options.Group, TtlNanos: int64(ttl)})
		lease = durable.Lease(a.GetLease())
		return a.GetFailure(), err
	})
	return lease, err
}

// Renew implements Store.
func (c *Client) Renew(ctx context.Context, lease durable.Lease) error {
	return c.ask(ctx, mayWrite, 0, func(ctx context.Context, records pb.RecordsClient) (*pb.Failure, error) {
		a, err := records.Renew(ctx, &pb.LeaseRequest{Group: c.options.Group, Lease: uint64(lease)})
		return a.GetFailure(), err
	})
}

// Revoke implements Store.
func (c *Client) Revoke(ctx context.Context, lease durable.Lease) error {
	return c.ask(ctx, mayWrite, 0, func(ctx context.Context, records pb.RecordsClient) (*pb.Failure, error) {
		a, err := records.Revoke(ctx, &pb.LeaseRequest{Group: c.options.Group, Lease: uint64(lease)})
		return a.GetFailure(), err
	})
}

// Watch implements Store. It survives changes of the leader.
func (c *Client) Watch(ctx context.Context, prefix string, after durable.Revision) (<-chan durable.Changes, error) {
	if c.life.Err() != nil {
		return nil, durable.ErrClosed
	}
	if ctx.Err() != nil {
		return nil, refused(ctx)
	}
	out := make(chan durable.Changes, 1)
	c.wg.Go(func() {
		defer close(out)
		err := c.watch(ctx, prefix, after, out)
		if ctx.Err() != nil {
			return
		}
		select {
		case out <- durable.Changes{Err: err}:
		case <-ctx.Done():
		case <-c.life.Done():
		}
	})
	return out, nil
}

// watch follows one leader after the other until there is an error that counts.
func (c *Client) watch(ctx context.Context, prefix string, after durable.Revision, out chan<- durable.Changes) error {
	for {
		var stream grpc.ServerStreamingClient[pb.WatchAnswer]
		var direct <-chan durable.Changes // replaces the stream if the own voter leads
		life, cancel := ctx, func() {}
		err := c.ask(ctx, readOnly, 0, func(begin context.Context, records pb.RecordsClient) (f *pb.Failure, err error) {
			cancel()
			life, cancel = context.WithCancel(ctx)
			// The stream outlives the question; the question must not hang.
			stop := context.AfterFunc(begin, cancel)
			defer stop()
			if own := c.ownLeader(); own != nil {
				if direct, err = own.Watch(life, prefix, after); life.Err() != nil {
					return nil, life.Err()
				}
				return failure(err), nil
			}
			direct = nil
			if stream, err = records.Watch(life, &pb.WatchRequest{Group: c.options.Group, Prefix: []byte(prefix), After: uint64(after)}); err != nil {
				return nil, err
			}
			a, err := stream.Recv()
			return a.GetFailure(), err
		})
		if err == nil && direct != nil {
			stop := context.AfterFunc(c.life, cancel)
			err = followOwn(life, direct, &after, out)
			stop()
		} else if err == nil {
			err = c.follow(life, cancel, stream, &after, out)
		}
		cancel()
		if ctx.Err() != nil || c.life.Err() != nil {
			return durable.ErrClosed
		}
		if !again(err) {
			return err
		}
	}
}

// again says whether another voter may go on with a watch.
func again(err error) bool {
	for _, end := range []error{durable.ErrCompacted, durable.ErrLimit, durable.ErrFormat, durable.ErrCorrupt} {
		if errors.Is(err, end) {
			return false
		}
	}
	return true
}

// follow passes on what a stream tells, until it is silent for too long.
func (c *Client) follow(ctx context.Context, end func(), stream grpc.ServerStreamingClient[pb.WatchAnswer], after *durable.Revision, out chan<- durable.Changes) error {
	silence := time.AfterFunc(c.options.Patience, end)
	defer silence.Stop()
	for {
		a, err := stream.Recv()
		if err != nil {
			return err
		}
		if err := failureError(a.Failure); err != nil {
			return err
		}
		silence.Reset(c.options.Patience)
		if durable.Revision(a.Revision) <= *after {
			continue // a sign of life
		}
		changes := durable.Changes{Revision: durable.Revision(a.Revision), Events: make([]durable.Event, len(a.Events))}
		for i, e := range a.Events {
			changes.Events[i] = durable.Event{Record: decodeRecord(e.GetRecord()), Deleted: e.GetDeleted()}
		}
		silence.Stop() // a slow reader is not a silent leader
		select {
		case out <- changes:
			*after = changes.Revision
		case <-ctx.Done():
			return ctx.Err()
		case <-c.life.Done():
			return durable.ErrClosed
		}
		silence.Reset(c.options.Patience)
	}
}

// window is how many bytes of answers may be under way. If it is not fixed, gRPC measures the line with a ping after
// every sign of life of a watch.
const window = 4 << 20
