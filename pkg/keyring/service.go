package keyring

// Keeps a node's Keyring equal to the records, and does the leader's work.

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/audit"
	"yr/pkg/durable"
	"yr/pkg/peer"
	"yr/pkg/retry"
	"yr/pkg/secrets"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

const (
	retryInterval  = time.Second
	rereadInterval = time.Minute // a broken watch may stay silent
	pollInterval   = 100 * time.Millisecond

	release = "0.5" // the first whose nodes have keys
)

// Cluster is what a Service needs from its daemon.
type Cluster interface {
	Nodes(ctx context.Context) ([]yr.NodeView, error)
	GiveUp(ctx context.Context, node yr.Node) error
	MasterAddresses() []string
	// MasterNames includes the masters that are down.
	MasterNames(ctx context.Context) ([]yr.Node, error)
	// Leads reports whether this node is the leader.
	Leads() bool
	// AskToSync makes the node at an address call Service.Sync, and apply the result to its registry.
	AskToSync(ctx context.Context, address string) error
}

// ServiceOptions configure a Service.
type ServiceOptions struct {
	Node      yr.Node
	Restarted bool // the daemon has restarted by itself, and no operator has started the node
	Keyring   *Keyring
	Records   *secrets.Store
	Peers     *peer.Peers
	Cluster   Cluster
	Revokes   func() bool // the edition revokes the key of a node that leaves
	Log       zerolog.Logger
}

// Service is one node's part in managing the cluster's credentials. It is safe for concurrent use.
type Service struct {
	opt      ServiceOptions
	key      peer.Key
	enrolled bool                     // owned by Join, and then by follow
	seen     atomic.Pointer[snapshot] // the newest; nil until the records were read
	changed  chan struct{}            // wakes lead
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// NewService makes a closed Service.
func NewService(o ServiceOptions) *Service {
	return &Service{opt: o, key: peer.KeyOf(o.Keyring.key), changed: make(chan struct{}, 1), stop: func() {}}
}

// Join registers the node's key, and fetches the token of a rotation in progress, which Records may need to open.
// It fails only for a node that was removed. After any other failure, the open Service tries again.
func (s *Service) Join(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	_, err := s.enrollAndApply(ctx)
	if errors.Is(err, peer.ErrRemoved) {
		return err
	}
	return nil
}

// Open starts following the records. It comes after Join and after the Open of Records.
func (s *Service) Open(ctx context.Context) error {
	if s.enrolled {
		s.warn(ctx, s.catchUp(ctx))
	}
	life, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.running.Go(func() {
		for ok := true; ok; ok = retry.Sleep(life, retryInterval) {
			if err := s.follow(life); yr.CodeOf(err) != yr.Communication { // others report a lost majority
				s.warn(life, err)
			}
		}
	})
	if s.opt.Keyring.opt.Master {
		s.running.Go(func() { s.lead(life) })
	}
	return nil
}

// catchUp does what has to be done before the node serves tenants.
func (s *Service) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	if s.opt.Keyring.opt.Master {
		if err := s.followChangedToken(ctx, reencrypting); err != nil {
			return err
		}
	}
	return s.learnFormerTokens(ctx)
}

// Close stops the background work.
func (s *Service) Close(context.Context) error {
	s.stop()
	s.running.Wait()
	return nil
}

func (s *Service) warn(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		s.opt.Log.Warn().Err(err).Msg("the credentials could not be brought up to date; it is tried again")
	}
}

// Sync returns when the node has applied what the records say now.
func (s *Service) Sync(ctx context.Context) error {
	now, err := read(ctx, s.opt.Records)
	if err != nil {
		return err
	}
	if err := s.apply(ctx, now); err != nil {
		return err
	}
	return s.opt.Records.Refresh(ctx)
}

func (s *Service) enrollAndApply(ctx context.Context) (*snapshot, error) {
	if !s.enrolled {
		if err := s.update(ctx, s.enrollment); err != nil {
			return nil, err
		}
		s.enrolled = true
	}
	now, err := read(ctx, s.opt.Records)
	if err != nil {
		return nil, err
	}
	return now, s.apply(ctx, now)
}

// follow applies changes until the records have to be read again.
func (s *Service) follow(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, rereadInterval)
	defer cancel()
	now, err := s.enrollAndApply(ctx)
	if err != nil {
		return err
	}
	s.warn(ctx, s.learnFormerTokens(ctx))
	changes, err := s.opt.Records.Watch(ctx, prefix, now.revision)
	if err != nil {
		return err
	}
	for step := range changes {
		if len(step.Events) == 0 { // after an error the channel is closed
			continue
		}
		now = &snapshot{records: maps.Clone(now.records), revision: step.Revision}
		for _, e := range step.Events {
			now.records[e.Key] = e.Record
			if e.Deleted {
				delete(now.records, e.Key)
			}
			if e.Key == secrets.TokenChangedRecord { // the key file must be current for the next change of the token
				s.warn(ctx, s.opt.Records.Refresh(ctx))
			}
		}
		if err := s.apply(ctx, now); err != nil {
			return err
		}
	}
	return nil
}

// apply brings the keyring and the connections to the state of a snapshot.
func (s *Service) apply(ctx context.Context, now *snapshot) error {
	k, r := s.opt.Keyring, now.rotation()
	defer s.opt.Peers.CloseRefused()
	err := k.change(func(known *knowledge) {
		if now.revision >= known.Revision {
			known.Roster, known.Revision = now.roster(), now.revision
			s.seen.Store(now)
		}
	})
	select {
	case s.changed <- struct{}{}:
	default:
	}
	if r.To == "" {
		s.warn(ctx, err)
		return nil
	}
	token, err := s.obtain(ctx, r)
	if err != nil {
		return err
	}
	before := k.Ring()
	err = k.change(func(known *knowledge) { known.Ring = r.advance(known.Ring, token) })
	if r.Step == finished && !slices.Equal(before.Accepted(), k.Accepted()) {
		k.signalRenewed()
	}
	return err
}

// learnFormerTokens lets a node that has joined after a rotation check the tenants' tokens from before.
func (s *Service) learnFormerTokens(ctx context.Context) error {
	r, found, err := s.opt.Records.Get(ctx, secrets.TokensRecord)
	if !found {
		return err
	}
	var all []string
	if err := json.Unmarshal(r.Value, &all); err != nil {
		return err
	}
	return s.opt.Keyring.change(func(known *knowledge) {
		if at := slices.Index(all, known.Ring.Current); at > len(known.Ring.Former) {
			known.Ring.Former = all[:at]
		}
	})
}

// lead does the work that the records ask for, while this master leads. Without such work it sends no request.
func (s *Service) lead(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(retry.UntilTick(retryInterval)):
		case <-s.changed:
		}
		now := s.seen.Load()
		if now == nil || !s.opt.Cluster.Leads() {
			continue
		}
		s.warn(ctx, s.removeEnded(ctx, now))
		if _, ok := now.records[secrets.TokenChangedRecord]; ok {
			s.warn(ctx, s.followChangedToken(ctx, finished))
		} else if now.rotation().isRunning() {
			s.warn(ctx, s.rotateOneStep(ctx))
		}
	}
}

// update applies the transaction that plan makes of the present records, and plans again if they have changed.
func (s *Service) update(ctx context.Context, plan func(*snapshot) (durable.Txn, error)) error {
	for {
		now, err := read(ctx, s.opt.Records)
		if err != nil {
			return err
		}
		txn, err := plan(now)
		if err != nil || len(txn.Do) == 0 {
			return err
		}
		if ok, err := s.commit(ctx, txn); ok || err != nil {
			return err
		}
	}
}

func (s *Service) commit(ctx context.Context, txn durable.Txn) (ok bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	result, err := s.opt.Records.Apply(ctx, txn)
	return result.OK, err
}

// audit returns the entry of a change that no request makes directly.
func (s *Service) audit(action, what, subject string) durable.Write {
	return audit.Entry{
		Node: s.opt.Node, Who: "node " + string(s.opt.Node), Role: tokens.Admin,
		Method: action, Path: what, Subject: subject, Status: http.StatusOK,
	}.Write()
}
