// Package server is the leader's service: it lets nodes in, hears their reports,
// declares dead who is silent, and answers where work fits and who has which name.
//
// Every master runs one. The one whose master decides is said by a Leadership;
// the others refuse and name it. What the next leader must know is in the
// registry before anybody hears of it; the rest is a table in memory.
package server

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc"

	"yr/master/masterpb"
	"yr/master/table"
	"yr/pkg/cluster"
	"yr/pkg/clustertime"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

// Options say who this master is and whom it asks. All fields but OnDead, Random
// and Log are needed.
type Options struct {
	Node    yr.Node
	Address string // where nodes reach this master
	Version string

	Timeouts yr.NodeTimeouts // for the nodes that set none; may be zero

	Leadership Leadership
	Leader     Leader
	Nodes      Nodes
	Names      Names
	Slots      Slots
	Masters    func() []string // addresses of all masters; must not block. nil: every node is one

	// OnDead is told of every node that was declared unreachable or dead, one after the other, on a
	// goroutine of its own. A new leader is told again of all that are in the registry,
	// since the old one may have ended before it was done. ctx ends with the reign.
	OnDead func(ctx context.Context, dead cluster.NodeRecord)

	// Runs reports whether a daemon of that name answers as the owner of that address. nil: no node is taken for a clone.
	Runs func(ctx context.Context, node yr.Node, address string) bool

	// Probe fails if this master cannot connect to the node at that address. nil: every node counts as reachable.
	Probe func(ctx context.Context, node yr.Node, address string) error

	Clock       *clustertime.Clock // shared with this node's client; nil: one of its own
	Checkpoints Checkpoints        // nil: a leader that was never told the time begins at its wall clock
	// StartTimeout is how long this master's own node tries to register. The wait for the cluster time takes at most
	// half of it, so that the start does not fail when another member stays absent.
	StartTimeout time.Duration

	Facts Facts // nil: the cluster has no edition
	Pools Pools // nil: the cluster has none, and shows no demand

	// Overlap is how much longer than Leadership promises the former leader may go on
	// after this one has begun. Nobody is declared dead and no slot is given away for
	// that much longer.
	Overlap time.Duration
	// Begun is called at the beginning of every reign, before anybody is answered, so
	// that this node can tell the former leader of it. nil: not needed.
	Begun func(epoch uint64)

	Random *rand.Rand // nil: seeded by chance
	Log    zerolog.Logger
}

// Leadership says who leads. It is decided elsewhere, among the masters.
type Leadership interface {
	// Leading reports whether this master leads, and the number of its reign. Once a
	// successor has begun it may go on saying so for less than
	// master.Silence-master.LostAfter: it is answered from a lease, not from what was
	// true before a pause.
	Leading() (term uint64, ok bool)
	// Changes returns a channel on which something arrives, or which closes, after
	// what Leading or Leader says has changed.
	Changes() <-chan struct{}
	// Leader is the address of whoever leads.
	Leader() (address string, ok bool)
}

// Leader makes this master the only one whose writes of the registry succeed;
// cluster.Leader implements it.
type Leader interface {
	TakeOver(ctx context.Context) (epoch uint64, err error)
	RestoredSlotVersion() uint64
}

// Nodes is the registry of nodes; cluster.Nodes implements it.
type Nodes interface {
	List(ctx context.Context) ([]cluster.NodeRecord, error)
	Register(ctx context.Context, r cluster.NodeRecord) (cluster.NodeRecord, error)
	Fence(ctx context.Context, id yr.Node, incarnation uint64) (cluster.NodeRecord, error)
	SetUnreachable(ctx context.Context, id yr.Node, incarnation uint64, unreachable bool) (cluster.NodeRecord, error)
	Leave(ctx context.Context, id yr.Node, incarnation uint64) (cluster.NodeRecord, error)
	Restrain(ctx context.Context, id yr.Node, incarnation uint64, to cluster.Restraint) (cluster.NodeRecord, error)
	Forget(ctx context.Context, id yr.Node, incarnation uint64) error
	Sweep(ctx context.Context, now time.Time, mayForget func(yr.Node) bool) (tagsInUse int, err error)
}

// Names are the cluster's named instances; cluster.Names implements it.
type Names interface {
	Claim(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) (existing []byte, claimed bool, err error)
	Replace(ctx context.Context, tenant yr.Tenant, namespace, name string, old, record []byte) (bool, error)
	Find(ctx context.Context, tenant yr.Tenant, namespace, name string) (record []byte, ok bool, err error)
	Drop(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) error
}

// Server answers nodes while this master leads, and redirects them otherwise.
type Server struct {
	tagsInUse atomic.Int64 // see TagsInUse

	masterpb.UnimplementedMasterServer
	options Options

	stop context.CancelFunc // set by Open
	wg   sync.WaitGroup

	// writing is held over a write of the registry and its way into the table, so
	// that records enter in the order of their revisions.
	writing chan struct{}

	seen atomic.Uint64 // the highest epoch that a node named

	mu    sync.Mutex // protects what follows
	table *table.Table
	reign *reign // nil while this master does not lead, or has not loaded the table yet
}

// New makes a Server that does not lead.
func New(o Options) *Server {
	if o.Random == nil {
		o.Random = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())) //nolint:gosec // samples are no secret
	}
	if o.Clock == nil {
		o.Clock = new(clustertime.Clock)
	}
	s := &Server{options: o, writing: make(chan struct{}, 1), table: table.New(o.Random)}
	s.table.Timeouts = o.Timeouts
	s.table.Leader = skew.Member{Node: o.Node, Version: o.Version}
	return s
}

// SetTimeouts replaces Options.Timeouts. A node gets the new ones with its next report.
func (s *Server) SetTimeouts(t yr.NodeTimeouts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.Timeouts = t
}

// Attach offers the service to nodes. What it is attached to must let in only who
// knows the cluster's token.
func (s *Server) Attach(r grpc.ServiceRegistrar) { masterpb.RegisterMasterServer(r, s) }

// Followed reports whether this master leads and every node of the cluster has
// reported to it within that time.
func (s *Server) Followed(within time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reign != nil && s.table.Followed(time.Now().Add(-within))
}

// masters are where nodes may look for a leader.
func (s *Server) masters() []string {
	if f := s.options.Masters; f != nil {
		return f()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return append(s.table.Addresses(maxNamed), s.options.Address)
}

// maxNamed is how many others are named where every node is a master.
const maxNamed = 8

// Open begins to lead whenever Leadership says so.
func (s *Server) Open(context.Context) error {
	life, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.wg.Go(func() { s.run(life) })
	return nil
}

// Close stops leading. Closing twice, or without Open, does nothing.
func (s *Server) Close(context.Context) error {
	if s.stop != nil {
		s.stop()
	}
	s.wg.Wait()
	return nil
}
