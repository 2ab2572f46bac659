package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"time"

	"yr/pkg/durable"
	"yr/pkg/telemetry/tracectx"
	"yr/workloads/tasks"
)

const (
	requestTTL = 10 * time.Minute // longer than a client keeps retrying
	maxValues  = 1000             // per Start
)

// Start is a request to create invocations of one function atomically.
type Start struct {
	Queue    tasks.Queue   `json:"queue"`
	Inputs   [][]byte      `json:"inputs"`
	Values   []string      `json:"values"` // the digests of stored values that the inputs refer to
	Key      string        `json:"key"`
	Group    string        `json:"group"`
	Latest   bool          `json:"latest"` // fail if the function has a later version
	Step     *tasks.Step   `json:"step"`   // the parent's step, whose result becomes the new IDs as JSON
	Priority int           `json:"priority"`
	Delay    tasks.Seconds `json:"delay"`
	Parent   tasks.ID      `json:"parent"`
	Request  string        `json:"request"` // a random ID that deduplicates resent requests
	Resent   bool          `json:"again"`
	Preview  []string      `json:"shown"` // Inputs in readable form
	Strict   bool          `json:"strict"`
	Event    *Message      `json:"event,omitempty"`   // see SendOrStart
	Standby  tasks.ID      `json:"standby,omitempty"` // see standby.go

	Traceparent string `json:"traceparent"` // the caller's span; defaults to the span of the request
}

func (s *Start) check() error {
	size, limit, count := 0, tasks.MaxInput, tasks.MaxBatch
	for _, input := range s.Inputs {
		size += len(input)
	}
	if len(s.Inputs) > 1 {
		size, limit = size+len(s.Inputs)*len(s.Group), tasks.MaxBatchBytes
	}
	var key, group error
	if s.Group != "" {
		group = tasks.CheckName("group", s.Group, tasks.MaxName)
	}
	if s.Key != "" {
		key, count = tasks.CheckName("key", s.Key, tasks.MaxName), 1
	}
	return cmp.Or(key, group, checkStep(s.Step),
		tasks.CheckRange("the number of inputs", len(s.Inputs), 1, count), tasks.CheckRange("the size of the input", size, 0, limit),
		tasks.CheckRange("the number of objects", len(s.Values), 0, maxValues),
		tasks.CheckRange("priority", s.Priority, -tasks.MaxPriority, tasks.MaxPriority), tasks.CheckRange("delay", s.Delay, 0, tasks.MaxSeconds))
}

func (s *Start) caller(ctx context.Context) (span tracectx.Span) {
	_ = span.UnmarshalText([]byte(s.Traceparent))
	if span.IsZero() {
		return tracectx.From(ctx)
	}
	return span
}

// template returns the fields that all invocations of the request share.
func (s *Start) template(now tasks.Time, caller tracectx.Span) tasks.Invocation {
	return tasks.Invocation{
		Key: s.Key, Group: s.Group, Priority: s.Priority, Parent: s.Parent, NotBefore: now.Add(s.Delay), Caller: caller, Strict: s.Strict,
	}
}

// Start creates invocations, and returns once a majority of the masters have them on disk.
func (c *Controller) Start(ctx context.Context, s Start) ([]tasks.ID, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	return call(ctx, c, func() ([]tasks.ID, error) {
		return c.replacingStandby(&s, func() ([]tasks.ID, error) { return c.start(s, s.caller(ctx)) })
	})
}

// StartOne is like Start for a single input, and returns the whole invocation.
func (c *Controller) StartOne(ctx context.Context, s Start) (*tasks.Invocation, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	return call(ctx, c, func() (*tasks.Invocation, error) {
		ids, err := c.start(s, s.caller(ctx))
		if err != nil {
			return nil, err
		}
		return c.load(ids[0]), nil
	})
}

func (c *Controller) start(s Start, caller tracectx.Span) (ids []tasks.ID, err error) {
	q := c.Catalog.queues[s.Queue]
	if q == nil {
		return nil, tasks.ErrNoVersion
	}
	var dedup durable.Write
	if s.Key != "" {
		dedup.Key = idempotencyKey(q.function, s.Key)
	} else if s.Request != "" {
		dedup.Key, dedup.TTL = idempotencyPrefix+digest(s.Request), requestTTL
	}
	mayRepeat := s.Event == nil && (s.Key != "" || s.Resent || c.resent[s.Request] != 0) // SendOrStart has checked the key
	if mayRepeat && dedup.Key != "" && c.store.get(dedup.Key, &ids) {
		if parent := c.loadAny(s.Parent); parent != nil && s.Step != nil {
			c.store.reserve()
			if !c.locator.sendRemote(parent.ID, hasChildren) {
				c.withExtras(parent)
			}
			if v := c.load(ids[0]); v != nil && s.Key != "" {
				c.addReader(v, parent)
			}
			c.putStartStep(&s, ids)
		}
		return ids, nil
	}
	if s.Latest {
		if latest, _ := c.Catalog.Latest(q.function.Project, q.function.Name); latest != q.function {
			return nil, tasks.ErrNoVersion
		}
	}
	if err := c.checkSpace(q.function, s.storedBytes()); err != nil {
		return nil, err
	}
	template := s.template(c.now, caller)
	if err := q.useValues(s.Values, c.clusterNow); err != nil {
		return nil, err
	}
	link, err := c.linkParent(&template)
	if err != nil {
		return nil, err
	}
	ids = make([]tasks.ID, len(s.Inputs))
	for i := range ids {
		ids[i] = q.nextID(c.clusterNow)
	}
	q.holdUnnamedValues(&s, ids)
	c.store.reserveFor(len(s.Inputs))
	if s.Parent != "" {
		c.locator.sendRemote(s.Parent, hasChildren) // in the children's transaction, or the parent's controller might find none to cancel
	}
	for i, input := range s.Inputs {
		template.ID, template.Input, template.Call = ids[i], input, ""
		if i < len(s.Preview) {
			template.Call = tasks.Preview(s.Preview[i])
		}
		c.begin(q, template)
		if s.Parent != "" {
			c.store.put(childrenOf(s.Parent)+string(ids[i]), link)
		}
		if s.Delay > 0 && s.Group != "" {
			template.NotBefore++ // keeps the group's order: among equal due times, the newest would come first
		}
	}
	if dedup.Key != "" {
		dedup.Value = encode(ids)
		c.store.write(dedup)
	}
	if s.Resent && s.Request != "" {
		c.recordResent(s.Request)
	}
	c.putStartStep(&s, ids)
	return ids, nil
}

// recordResent makes start deduplicate the original of a resent request if it arrives late. Other originals need no lookup.
func (c *Controller) recordResent(request string) {
	if len(c.resent)%1024 == 1023 {
		maps.DeleteFunc(c.resent, func(_ string, at tasks.Time) bool { return at.Add(tasks.Seconds(requestTTL.Seconds())) < c.now })
	}
	c.resent[request] = c.now
}

// putStartStep writes the parent's step in the same transaction as the children.
func (c *Controller) putStartStep(s *Start, ids []tasks.ID) {
	if s.Step != nil && s.Parent != "" {
		returned, _ := json.Marshal(ids)
		s.Step.Result, s.Step.Finished = string(ids[0]), c.now
		if len(ids) > 1 {
			s.Step.Result += " and more"
		}
		c.store.putStep(s.Parent, s.Step.Name, returned, s.Step)
	}
}

// linkParent checks that a new invocation's parent exists, inherits its cancellation, and marks a local parent as having children.
// It returns the value of the key under childrenOf, which is the parent's round.
func (c *Controller) linkParent(child *tasks.Invocation) ([]byte, error) {
	if child.Parent == "" {
		return nil, nil
	}
	parent := c.loadAny(child.Parent)
	if parent == nil {
		return nil, tasks.About(child.Parent, tasks.ErrNoParent)
	}
	if parent.Cancelled != 0 {
		child.Cancel(c.now)
	}
	if !c.locator.isRemote(parent.ID) {
		c.signal(parent.ID, hasChildren)
	}
	return encode(parent.Round), nil
}

func (q *queue) nextID(now tasks.Time) tasks.ID {
	q.stats.Sequence = max(q.stats.Sequence+1, now)
	return tasks.NewID(q.function.Queue, q.stats.Sequence, rand.Uint32()) //nolint:gosec // no secret
}

func (c *Controller) begin(q *queue, v tasks.Invocation) *tasks.Invocation {
	if v.ID == "" {
		v.ID = q.nextID(c.clusterNow)
	}
	v.Created = c.now
	v.Caller = c.callerOf(&v)
	v.Begin(&q.function.Policy, c.now)
	c.save(nonexistent, &v)
	return &v
}
