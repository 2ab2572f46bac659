// Package actors keeps virtual actors: where each one is active, its mailbox, its revisions, and the
// messages that wait in the records. It knows no protocol of hosts or callers. DESIGN.md has the reasons.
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
	catalogPollInterval = 5 * time.Second // for types, while the cluster has none
	closeGrace          = 5 * time.Second // for mailboxes when the node stops
	retryDelay          = 20 * time.Millisecond
)

// Options configure Actors.
type Options struct {
	*ownership.Member             // the actors of a silent node go elsewhere when its lease has ended
	Cipher            cipher.AEAD // of snapshots and letters; nil: none

	Revisions    int           // that are kept of an actor
	HistoryBytes int           // that they may take
	HistoryAge   time.Duration // for which a revision is kept after the next one was saved
	Attempts     int           // of a stored message, before it is a dead letter
	Timeout      time.Duration // of an action

	Connect   func(Program) Host
	Workers   Host                        // runs the types that have code
	Published func(topic string, v Value) // tells those who are no actors

	// StartTask does what a message with a Task asks for. The same request may come again, and then starts nothing.
	StartTask func(ctx context.Context, request []byte) error

	// Peers yields the connections that other nodes make with their Dial.
	Peers net.Listener
	Dial  func(ctx context.Context, address string) (net.Conn, error)

	Tracer *telemetry.Tracer // nil: nothing is traced
	Log    zerolog.Logger
}

// Actors is one node's part in the cluster's actors. New, Open, Close.
type Actors struct {
	opt    Options
	store  store
	outbox *outbox
	peers  *peers

	// Close ends taking, then running, then the store's life.
	accepting, running                    context.Context
	stopAccepting, stopRunning, stopStore context.CancelFunc
	wg                                    sync.WaitGroup
	enabled                               chan struct{}
	enable                                func() // closes needed

	catalog    atomic.Pointer[catalog]
	refreshing sync.Mutex    // orders changes of catalog
	joined     atomic.Uint64 // the lease under which the catalog has this node

	turns, failures, snapshots, asyncFailures atomic.Uint64

	mu         sync.Mutex // of all below, and of every mailbox
	closed     bool
	busy       int // mailboxes
	active     map[activationKey]*activation
	changing   map[yr.Actor]chan struct{} // being looked up or deactivated; closed when that is over
	ownerCache map[yr.Actor]durable.Lease // where actors of other nodes were last found
}

// New makes Actors that do nothing yet.
func New(opt Options) *Actors {
	a := &Actors{
		opt: opt, store: store{records: opt.Records, cipher: opt.Cipher}, enabled: make(chan struct{}),
		active: map[activationKey]*activation{}, changing: map[yr.Actor]chan struct{}{}, ownerCache: map[yr.Actor]durable.Lease{},
	}
	a.enable = sync.OnceFunc(func() { close(a.enabled) })
	a.store.ctx, a.stopStore = context.WithCancel(context.Background())
	a.running, a.stopRunning = context.WithCancel(a.store.ctx) //nolint:gosec,nolintlint // Close calls it
	a.accepting, a.stopAccepting = context.WithCancel(a.running)
	a.catalog.Store(&catalog{})
	opt.AddDrainBlocker(yr.Remainder{What: "an actor"}, func() bool { return len(a.movable()) > 0 })
	a.outbox, a.peers = newOutbox(a), newPeers(a)
	return a
}

// Open has the node take part as soon as the cluster has a type of actors.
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
				a.membershipLoop()
				return
			}
		}
	})
	return nil
}

// Stopping reports whether Close has begun.
func (a *Actors) Stopping() bool { return a.accepting.Err() != nil }

// Close gives mailboxes a moment, saves all states and what is left in mailboxes, and leaves the actors to other nodes.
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

// goTracked runs f in a goroutine that Close waits for, unless it is too late for that.
func (a *Actors) goTracked(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed {
		a.wg.Go(f)
	}
}
