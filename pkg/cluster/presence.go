package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/yr"
)

// DefaultPresence is how long a worker of the data system is shown that has ended
// without a word (node_timeout_s).
const DefaultPresence = time.Minute

// The states of a worker that clients are told of; they choose among those that are ready.
const (
	PresenceReady   = "ready"
	PresenceExiting = "exiting" // it serves whom it has, and is about to go
)

// PresenceOptions say which worker is there, and where that is written.
type PresenceOptions struct {
	KV      KV            // an etcd that clients reach
	Prefix  string        // of the cluster, as Options.TablePrefix
	Node    yr.Node       // by which the locations of a value name the worker
	Address string        // host:port where clients reach the worker
	HostID  string        // of the machine, for clients that look for a worker beside them; may be ""
	Timeout time.Duration // 0: DefaultPresence
	Now     func() time.Time
	Log     zerolog.Logger
}

// Presence tells clients that look into an etcd that a worker of the data system is
// there: <prefix>/datasystem/cluster/<host:port> holds {"state","host_id","node","time"} as
// long as the worker renews its lease. Nothing inside the cluster depends on it.
type Presence struct {
	options PresenceOptions
	stop    context.CancelFunc
	wg      sync.WaitGroup
	states  chan string // capacity 1: the newest
}

type presence struct {
	State  string    `json:"state"`
	HostID string    `json:"host_id"`
	Node   yr.Node   `json:"node,omitempty"`
	Time   time.Time `json:"time"` // when it was written
}

// NewPresence makes a Presence that says nothing yet.
func NewPresence(o PresenceOptions) *Presence {
	if o.Timeout == 0 {
		o.Timeout = DefaultPresence
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Presence{options: o, states: make(chan string, 1)}
}

// Open says that the worker is ready. It returns when that is written, so that a
// client that was told to begin finds it.
func (p *Presence) Open(ctx context.Context) error {
	lease, err := p.write(ctx, 0, PresenceReady)
	if err != nil {
		return err
	}
	life, stop := context.WithCancel(context.Background())
	p.stop = stop
	p.wg.Go(func() { p.keep(life, lease) })
	return nil
}

// Set changes the state. It does not wait.
func (p *Presence) Set(state string) {
	for {
		select {
		case p.states <- state:
			return
		case <-p.states: // an older one that was not written yet
		}
	}
}

// Close takes the worker away from what clients see.
func (p *Presence) Close(context.Context) error {
	if p.stop != nil {
		p.stop()
	}
	p.wg.Wait()
	return nil
}

// write puts the worker's key under a lease, a new one if it has none.
func (p *Presence) write(ctx context.Context, lease LeaseID, state string) (LeaseID, error) {
	o := &p.options
	value, err := json.Marshal(presence{state, o.HostID, o.Node, o.Now().UTC()})
	if err != nil {
		return lease, yr.Wrap("tell clients of this worker", yr.ParamInvalid, err)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if lease == 0 {
		if lease, err = o.KV.Grant(ctx, o.Timeout); err != nil {
			return 0, err
		}
	}
	_, err = o.KV.Commit(ctx, nil, []Write{{Key: o.Prefix + "/datasystem/cluster/" + o.Address, Value: value, Lease: lease}})
	return lease, err
}

// keep renews the lease, and writes the key again when the state changes or the
// lease was lost.
func (p *Presence) keep(life context.Context, lease LeaseID) {
	state, written := PresenceReady, true
	renew := time.NewTicker(p.options.Timeout / 6)
	defer renew.Stop()
	for {
		select {
		case <-life.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(life), time.Second)
			defer cancel()
			_ = p.options.KV.Revoke(last, lease) // or it runs out
			return
		case state = <-p.states:
			written = false
		case <-renew.C:
			try, cancel := context.WithTimeout(life, requestTimeout)
			err := p.options.KV.Renew(try, lease)
			cancel()
			if errors.Is(err, ErrLeaseGone) {
				lease, written = 0, false
			}
		}
		if written {
			continue
		}
		next, err := p.write(life, lease, state)
		if errors.Is(err, ErrLeaseGone) {
			next = 0
		}
		if lease, written = next, err == nil; err != nil && life.Err() == nil {
			p.options.Log.Warn().Err(err).Msg("clients are not told yet how this worker is")
		}
	}
}
