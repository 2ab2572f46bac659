// Package triggers turns the messages of Kafka topics, RabbitMQ queues and streams into tasks and into messages to
// actors. One master at a time reads each trigger's source. See DESIGN.md.
package triggers

import (
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/workloads/actors"
	"yr/workloads/ownership"
	"yr/workloads/tasks/controller"
)

// claimInterval is how often a master tries to acquire a trigger that it does not own.
const claimInterval = time.Second

// Options configure Triggers.
type Options struct {
	Member *ownership.Member
	Actors *actors.Actors
	Log    zerolog.Logger

	// StartTasks sends a batch to the owner of an application's tasks.
	StartTasks func(_ context.Context, _ yr.Tenant, application string, _ controller.Batch) (controller.Backlog, error)
	// Streams returns a tenant's shared client.
	Streams          func(context.Context, yr.Tenant) (*datasystem.Client, error)
	DecodeCloudEvent func(body []byte) (actors.Value, error)
}

// Triggers changes and shows the triggers of a cluster, and on a master also runs them. It is safe for concurrent use.
type Triggers struct {
	opt    Options
	store  store
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	candidacies map[string]*candidacy // by the key of the Spec; only the goroutine of Open uses the map
	meters      sync.Map              // the meters of the triggers that this node owns, by ID
}

// candidacy is a master's loop that acquires and runs one revision of a Spec.
type candidacy struct {
	revision durable.Revision
	cancel   context.CancelFunc
	ended    chan struct{}
}

// New returns Triggers that accept requests.
func New(opt Options) *Triggers {
	t := &Triggers{opt: opt, store: store{opt.Member.Records}, candidacies: map[string]*candidacy{}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Open starts to run triggers, if this node is a master.
func (t *Triggers) Open(context.Context) error {
	if t.opt.Member.Master {
		t.wg.Go(func() { durable.Follow(t.ctx, t.store.records, specsPrefix, t.applyChanges) })
	}
	return nil
}

// Close releases this node's triggers to other masters.
func (t *Triggers) Close(ctx context.Context) error {
	t.cancel()
	ownership.Wait(ctx, &t.wg)
	return nil
}

func (t *Triggers) applyChanges(events []durable.Event, replaceAll bool) {
	exists := map[string]bool{}
	for _, e := range events {
		exists[e.Key] = !e.Deleted
		if old := t.candidacies[e.Key]; !e.Deleted && (old == nil || old.revision != e.Revision) {
			t.replaceCandidacy(e.Key, e.Revision)
		}
	}
	for key, c := range t.candidacies {
		if stays, isNamed := exists[key]; !stays && (isNamed || replaceAll) {
			c.cancel() // the entry stays until its loop has ended, because a new trigger of this name must wait for that
			c.revision = 0
		}
		select {
		case <-c.ended:
			delete(t.candidacies, key)
		default:
		}
	}
}

func (t *Triggers) replaceCandidacy(key string, revision durable.Revision) {
	ctx, cancel := context.WithCancel(t.ctx)
	old, next := t.candidacies[key], &candidacy{revision, cancel, make(chan struct{})}
	t.candidacies[key] = next
	t.wg.Go(func() {
		defer close(next.ended)
		if old != nil {
			old.cancel()
			<-old.ended
		}
		owner := ownership.Key{Name: ownersPrefix + key[len(specsPrefix):]}
		for again := ctx.Err() == nil; again; again = retry.Sleep(ctx, claimInterval) {
			_ = t.opt.Member.Hold(ctx, owner, func(term context.Context, own ownership.Owner) { // the next round tries again
				c := &consumer{Triggers: t, owner: own}
				if c.specAt, _ = t.store.get(term, key, &c.spec); c.specAt == revision {
					c.run(term)
				}
			})
		}
	})
}
