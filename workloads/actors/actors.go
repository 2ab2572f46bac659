// Package actors implements virtual actors: placement, mailboxes, state revisions and stored messages. It is independent of the protocols
// of hosts and callers. See DESIGN.md.
package actors

import (
	"context"
	"crypto/cipher"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"yr/pkg/durable"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
	"yr/workloads/ownership"
)

const (
	catalogPollInterval = 5 * time.Second // until the cluster has an actor type
	closeGrace          = 5 * time.Second // for mailboxes when the node stops
	retryDelay          = 20 * time.Millisecond
)

// Options configure Actors.
type Options struct {
	*ownership.Member             // a node's actors move when its lease expires
	Cipher            cipher.AEAD // encrypts snapshots and stored messages; may be nil

	Revisions    int              // the number of revisions kept for each actor
	HistoryBytes int              // the total size of those revisions
	HistoryAge   time.Duration    // how long a revision is kept after the next one is saved
	Now          func() time.Time // dates revisions; nil: time.Now
	Attempts     int              // before a stored message becomes a dead letter
	Timeout      time.Duration    // of an action

	Rebalance time.Duration // between two rounds of rebalancing; 0 disables it
	Spare     bool          // the node should be free to leave, so actors of classes prefer other nodes

	Connect   func(Program) Host
	Workers   Host                        // runs the types that have code
	Published func(topic string, v Value) // notifies subscribers that are not actors

	// StartTask delivers a message that has a Task. It must be idempotent.
	StartTask func(ctx context.Context, request []byte) error

	// Peers accepts the connections that other nodes open with Dial.
	Peers net.Listener
	Dial  func(ctx context.Context, address string) (net.Conn, error)

	Tracer *telemetry.Tracer // nil disables tracing
	Log    zerolog.Logger
}

// Actors is the actor runtime of one node.
type Actors struct {
	Systems, Topics Namespace

	opt    Options
	store  store
	outbox *outbox
	peers  *peers

	deleting chan struct{} // a semaphore of maxDeletions

	// Close cancels accepting, then running, then the store's context.
	accepting, running                    context.Context
	stopAccepting, stopRunning, stopStore context.CancelFunc
	wg                                    sync.WaitGroup
	enabled                               chan struct{}
	enable                                func() // closes enabled

	catalog    atomic.Pointer[catalog]
	refreshing sync.Mutex    // serializes updates of catalog
	joined     atomic.Uint64 // the lease under which this node is in the catalog

	turns, failures, snapshots, asyncFailures atomic.Uint64

	mu         sync.Mutex // guards the fields below, and every mailbox
	closed     bool
	busy       int // the number of busy mailboxes
	active     map[activationKey]*activation
	changing   map[yr.Actor]chan struct{} // actors being placed or deactivated; the channel is closed afterwards
	ownerCache map[yr.Actor]durable.Lease // the last known owners of remote actors
}

// New returns an Actors that must be opened before use.
func New(opt Options) *Actors {
	if opt.Now == nil {
		opt.Now = time.Now
	}
	a := &Actors{
		opt: opt, store: store{records: opt.Records, cipher: opt.Cipher}, enabled: make(chan struct{}),
		active: map[activationKey]*activation{}, changing: map[yr.Actor]chan struct{}{}, ownerCache: map[yr.Actor]durable.Lease{},
		deleting: make(chan struct{}, maxDeletions),
	}
	a.enable = sync.OnceFunc(func() { close(a.enabled) })
	a.store.ctx, a.stopStore = context.WithCancel(context.Background())
	a.running, a.stopRunning = context.WithCancel(a.store.ctx) //nolint:gosec,nolintlint // Close calls it
	a.accepting, a.stopAccepting = context.WithCancel(a.running)
	a.catalog.Store(&catalog{})
	a.initNamespaces()
	opt.AddDrainBlocker(yr.Remainder{What: "an actor"}, func() bool { return len(a.movable()) > 0 })
	a.outbox, a.peers = newOutbox(a), newPeers(a)
	return a
}

// Open starts the runtime in the background. The node stays dormant until the cluster has an actor type.
func (a *Actors) Open(context.Context) error {
	a.goTracked(func() {
		for {
			_, _ = a.refresh()
			select {
			case <-a.accepting.Done():
				return
			case <-time.After(catalogPollInterval):
			case <-a.enabled:
				a.goTracked(a.peers.serve)
				a.goTracked(a.watchCatalog)
				a.goTracked(a.outbox.watch)
				a.goTracked(a.outbox.watchClock)
				a.goTracked(a.sweep)
				a.goTracked(a.rebalanceLoop)
				a.membershipLoop()
				return
			}
		}
	})
	return nil
}

// Stopping reports whether Close has begun.
func (a *Actors) Stopping() bool { return a.accepting.Err() != nil }

// Close gives mailboxes closeGrace to drain, saves all states and remaining messages, and releases the actors to other nodes.
func (a *Actors) Close(ctx context.Context) error {
	defer context.AfterFunc(ctx, a.stopStore)()
	defer time.AfterFunc(closeGrace+storeTimeout, a.stopStore).Stop()
	defer time.AfterFunc(closeGrace, a.stopRunning).Stop()
	a.stopAccepting()
	a.mu.Lock()
	for a.busy > 0 {
		a.mu.Unlock()
		time.Sleep(retryDelay)
		a.mu.Lock()
	}
	left := a.active
	a.active, a.closed = map[activationKey]*activation{}, true
	a.mu.Unlock()

	var saving errgroup.Group
	saving.SetLimit(256)
	for _, act := range left {
		saving.Go(act.flush)
	}
	if err := saving.Wait(); err != nil {
		a.opt.Log.Error().Err(err).Msg("actors have lost the changes since their last snapshot")
	}
	a.stopStore()
	a.peers.close()
	a.wg.Wait()
	a.leave(ctx)
	return nil
}

// goTracked runs f in a goroutine that Close waits for. It drops f if the runtime is closed.
func (a *Actors) goTracked(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed {
		a.wg.Go(f)
	}
}
