package access

// Finds out whose an ID is. The node that has made it knows. What outlives that node is in the records: a moved or
// detached instance has its own record, and a node that drains stores the tenants of its sessions.

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// drainedPrefix is followed by a node's tag and random characters. The values have the format of the file of prefixes.
	drainedPrefix = "agent/prefixes/"
	drainedTTL    = 30 * 24 * time.Hour

	quickAnswer = time.Second      // how long Check waits for the home, and then for the records
	slowAnswer  = 10 * time.Second // how long Await does in each attempt
	answerTTL   = 2 * time.Second  // keeps a loop from asking other nodes about each of its objects
	maxAnswers  = 1000
)

// Options configure Owners.
type Options struct {
	Tag     yr.Tag
	Records durable.Store // may be nil
	Log     zerolog.Logger

	// AskHome has the node that made an ID call Owners.Respond. It fails with ObjectNotFound if that node is gone.
	// It is nil on a standalone node.
	AskHome func(ctx context.Context, id yr.ID, tenant yr.Tenant) error
	// StoredInstance returns the tenant in an instance's record, or "". It is needed with Records.
	StoredInstance func(ctx context.Context, id yr.ID) (yr.Tenant, error)
	// InUse returns the prefixes of what the node has, or nil while the node recovers. It takes the router's lock.
	InUse func() map[yr.Prefix]bool
}

// Owners knows the tenants of IDs. It is safe for concurrent use. Its checks may wait for another node, so their
// caller must not hold the router's lock.
type Owners struct {
	*prefixes
	opt Options

	mu     sync.Mutex
	recent map[Question]recentAnswer // those that have confirmed nothing
}

type recentAnswer struct {
	answer
	until time.Time
}

// New returns Owners that know nothing until Load.
func New(opt Options) *Owners {
	return &Owners{opt: opt, prefixes: &prefixes{log: opt.Log, inUse: opt.InUse}}
}

// TenantOf returns the tenant of an ID if this node knows it, or else "". It never waits, and o may be nil.
func (o *Owners) TenantOf(id yr.ID) yr.Tenant {
	if o == nil {
		return ""
	}
	return o.tenantOf(id.Prefix())
}

// Question asks whether an ID is a tenant's.
type Question struct {
	ID     yr.ID
	Kind   Kind
	Tenant yr.Tenant
}

// Shared returns the one question that stands for all with the same answer. All objects of a session have its tenant,
// but an instance may have a record of its own.
func (q Question) Shared() Question {
	if q.Kind == Object {
		q.ID = q.ID.Prefix().ID(0)
	}
	return q
}

// Check fails unless the ID is known to be the tenant's. If it cannot tell within about two seconds, its error wraps
// ErrUndecided.
//
// hot: once for each ID of another session that a tenant's session uses.
func (o *Owners) Check(q Question) error {
	if a := o.find(context.Background(), q); a.verdict != own {
		return a.decide(q.ID.String(), q.Kind, q.Tenant)
	}
	return nil
}

// Await waits until the ID's home has responded or is lost, or until ctx ends. It returns the result of Check for each
// ID with the same shared question.
func (o *Owners) Await(ctx context.Context, q Question) func(yr.ID) error {
	a := answer{verdict: undecided, cause: errors.New("its node does not respond")}
	for a.verdict == undecided && ctx.Err() == nil {
		o.remember(q, a, 2*slowAnswer+answerTTL) // other checks need not wait meanwhile
		if a = o.ask(ctx, q, slowAnswer); a.verdict == undecided {
			retry.Sleep(ctx, quickAnswer)
		}
	}
	o.remember(q, a, answerTTL)
	return func(id yr.ID) error { return a.decide(id.String(), q.Kind, q.Tenant) }
}

// Survey asks every node whose a piece of work is. err says why a node has not responded.
type Survey func(ctx context.Context) (owner yr.Tenant, err error)

// CheckWork is Check for what an HTTP request names. No session has made a job or a worker, so any node may be the one
// that knows its tenant.
func (o *Owners) CheckWork(ctx context.Context, name string, tenant yr.Tenant, survey Survey) error {
	id, malformed := yr.ParseID(name)
	var a answer
	if malformed == nil {
		a = o.here(id, tenant)
	}
	if a.verdict != unknown {
		return a.decide(name, Work, tenant)
	}
	owner, missed := survey(ctx)
	if a = compare(owner, tenant); a.verdict == unknown && malformed == nil {
		a = o.find(ctx, Question{id, Work, tenant})
	}
	if a.verdict == unknown && missed != nil {
		a = answer{undecided, missed}
	}
	return a.decide(name, Work, tenant)
}

// Respond answers another node's AskHome from what this node knows: with nil, Unauthorized or ObjectNotFound.
func (o *Owners) Respond(id yr.ID, tenant yr.Tenant) error {
	return o.here(id, tenant).decide(id.String(), Object, tenant)
}

func (o *Owners) here(id yr.ID, tenant yr.Tenant) answer {
	return compare(o.tenantOf(id.Prefix()), tenant)
}

func (o *Owners) find(ctx context.Context, q Question) answer {
	if a := o.here(q.ID, q.Tenant); a.verdict != unknown {
		return a
	}
	o.mu.Lock()
	recent := o.recent[q.Shared()]
	o.mu.Unlock()
	if time.Now().Before(recent.until) {
		return recent.answer
	}
	a := o.ask(ctx, q, quickAnswer)
	o.remember(q, a, answerTTL)
	return a
}

func (o *Owners) remember(q Question, a answer, ttl time.Duration) {
	if a.verdict == own {
		o.Record(q.ID.Prefix(), q.Tenant)
		o.Trim()
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.recent == nil || len(o.recent) >= maxAnswers {
		o.recent = map[Question]recentAnswer{}
	}
	if a.verdict == own {
		delete(o.recent, q.Shared())
	} else {
		o.recent[q.Shared()] = recentAnswer{a, time.Now().Add(ttl)}
	}
}

func (o *Owners) ask(ctx context.Context, q Question, timeout time.Duration) answer {
	a := o.askHome(ctx, q, timeout)
	if a.verdict == own || a.verdict == foreign {
		return a
	}
	owner, err := o.stored(ctx, q.ID, timeout)
	switch {
	case owner != "":
		return compare(owner, q.Tenant)
	case err != nil && a.verdict == unknown:
		return answer{undecided, err}
	}
	return a
}

func (o *Owners) askHome(ctx context.Context, q Question, timeout time.Duration) answer {
	if o.opt.AskHome == nil || q.ID.Tag() == o.opt.Tag {
		return answer{}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch err := o.opt.AskHome(ctx, q.ID, q.Tenant); {
	case err == nil:
		return answer{verdict: own}
	case yr.CodeOf(err) == yr.Unauthorized:
		return answer{verdict: foreign}
	case yr.CodeOf(err) == yr.ObjectNotFound:
		return answer{}
	default:
		return answer{undecided, err}
	}
}

// stored returns an ID's tenant by the records, or "".
func (o *Owners) stored(ctx context.Context, id yr.ID, timeout time.Duration) (yr.Tenant, error) {
	if o.opt.Records == nil {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if owner, err := o.opt.StoredInstance(ctx, id); owner != "" || err != nil {
		return owner, err
	}
	for record, err := range durable.All(ctx, o.opt.Records, drainedPrefix+id.Tag().String()) {
		if err != nil {
			return "", err
		}
		for prefix, tenant := range parsePrefixes(record.Value) {
			if prefix == id.Prefix() {
				return tenant, nil
			}
		}
	}
	return "", nil
}

// StoreWhile stores the tenants of this node's IDs as long as it drains, because a drain hands their objects to other
// nodes. It leaves out the default tenant unless hasTenants, so a cluster without tenants stores nothing.
func (o *Owners) StoreWhile(ctx context.Context, draining, hasTenants func() bool) {
	const perRecord = 400 // keeps a record small enough for a listing
	stored := map[yr.Prefix]bool{}
	for draining() {
		withDefault := hasTenants()
		fresh := slices.DeleteFunc(slices.Collect(maps.Keys(o.inUse())), func(prefix yr.Prefix) bool {
			tenant := o.tenantOf(prefix)
			return tenant == "" || stored[prefix] || prefix.Tag() != o.opt.Tag || tenant == yr.DefaultTenant && !withDefault
		})
		for part := range slices.Chunk(fresh, perRecord) {
			write := durable.Write{Key: drainedPrefix + o.opt.Tag.NewPrefix().String(), Value: o.lines(part...), TTL: drainedTTL}
			_, err := o.opt.Records.Apply(ctx, durable.Txn{Do: []durable.Write{write}})
			for _, prefix := range part {
				stored[prefix] = err == nil
			}
		}
		if !retry.Sleep(ctx, quickAnswer) {
			return
		}
	}
}
