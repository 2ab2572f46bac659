package home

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
	requestKept = 10 * time.Minute // longer than a client asks again
	maxValues   = 1000             // of one Start
)

// Start asks for invocations of one function: all or none.
type Start struct {
	Queue    tasks.Queue   `json:"queue"`
	Inputs   [][]byte      `json:"inputs"`
	Values   []string      `json:"values"` // the digests of stored values that the inputs refer to
	Key      string        `json:"key"`
	Group    string        `json:"group"`
	Latest   bool          `json:"latest"` // it is refused if the function has a later version
	Step     *tasks.Step   `json:"step"`   // of the parent, whose result is the IDs as JSON
	Priority int           `json:"priority"`
	Delay    tasks.Seconds `json:"delay"`
	Parent   tasks.ID      `json:"parent"`
	Request  string        `json:"request"` // a random name, by which it is known when it is sent Again
	Again    bool          `json:"again"`
	Shown    []string      `json:"shown"` // the inputs, for people
	Strict   bool          `json:"strict"`

	Traceparent string `json:"traceparent"` // of the caller; without it, that of the request counts
}

func (s *Start) check() error {
	size, most, count := 0, tasks.MaxInput, tasks.MaxBatch
	for _, input := range s.Inputs {
		size += len(input)
	}
	if len(s.Inputs) > 1 {
		size, most = size+len(s.Inputs)*len(s.Group), tasks.MaxBatchBytes
	}
	var key, group error
	if s.Group != "" {
		group = tasks.CheckName("group", s.Group, tasks.MaxName)
	}
	if s.Key != "" {
		key, count = tasks.CheckName("key", s.Key, tasks.MaxName), 1
	}
	return cmp.Or(key, group, checkStep(s.Step),
		tasks.CheckRange("the number of inputs", len(s.Inputs), 1, count), tasks.CheckRange("the size of the input", size, 0, most),
		tasks.CheckRange("the number of objects", len(s.Values), 0, maxValues),
		tasks.CheckRange("priority", s.Priority, -tasks.MaxPriority, tasks.MaxPriority), tasks.CheckRange("delay", s.Delay, 0, tasks.MaxSeconds))
}

func (s *Start) caller(ctx context.Context) (span tracectx.Span) {
	if _ = span.UnmarshalText([]byte(s.Traceparent)); span.IsZero() {
		return tracectx.From(ctx)
	}
	return span
}

// Start returns when the invocations are on the disks of a majority of the masters.
func (h *Home) Start(ctx context.Context, s Start) ([]tasks.ID, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	return ask(ctx, h, func() ([]tasks.ID, error) { return h.start(s, s.caller(ctx)) })
}

// StartOne is Start for one input, and shows the invocation.
func (h *Home) StartOne(ctx context.Context, s Start) (*tasks.Invocation, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	return ask(ctx, h, func() (*tasks.Invocation, error) {
		ids, err := h.start(s, s.caller(ctx))
		if err != nil {
			return nil, err
		}
		return h.load(ids[0]), nil
	})
}

func (h *Home) start(s Start, caller tracectx.Span) (ids []tasks.ID, err error) {
	q := h.queues[s.Queue]
	if q == nil {
		return nil, tasks.ErrNoVersion
	}
	var memo durable.Write
	if s.Key != "" {
		memo.Key = keyKey(q.f, s.Key)
	} else if s.Request != "" {
		memo.Key, memo.TTL = keyPrefix+digest(s.Request), requestKept
	}
	if (s.Key != "" || s.Again || h.repeated[s.Request] != 0) && memo.Key != "" && h.get(memo.Key, &ids) {
		if parent := h.peek(s.Parent); parent != nil && s.Step != nil {
			if h.reserve(); !h.send(parent.ID, hasChildren) {
				h.withExtras(parent)
			}
			h.keepStart(&s, ids)
		}
		return ids, nil
	}
	if s.Latest {
		if latest, _ := h.Latest(q.f.Project, q.f.Name); latest != q.f {
			return nil, tasks.ErrNoVersion
		}
	}
	like := tasks.Invocation{Key: s.Key, Group: s.Group, Priority: s.Priority, Parent: s.Parent, NotBefore: h.now.Add(s.Delay), Caller: caller, Strict: s.Strict}
	if err := cmp.Or(h.use(q, s.Values), h.adopt(&like)); err != nil {
		return nil, err
	}
	if h.reserveFor(len(s.Inputs)); s.Parent != "" {
		h.send(s.Parent, hasChildren) // not before them: its home would find none to cancel
	}
	for i, input := range s.Inputs {
		if like.Input, like.Call = input, ""; i < len(s.Shown) {
			like.Call = tasks.Shown(s.Shown[i])
		}
		if ids = append(ids, h.begin(q, like).ID); s.Delay > 0 && s.Group != "" {
			like.NotBefore++ // they join their group's line when they are due, and of equal times the newest comes first
		}
	}
	if memo.Key != "" {
		memo.Value = encode(ids)
		h.write(memo)
	}
	if s.Again && s.Request != "" {
		h.noteRepeated(s.Request)
	}
	h.keepStart(&s, ids)
	return ids, nil
}

// noteRepeated has a request looked up if its original comes late. Other originals cost no read.
func (h *Home) noteRepeated(request string) {
	if len(h.repeated)%1024 == 1023 {
		maps.DeleteFunc(h.repeated, func(_ string, at tasks.Time) bool { return at.Add(tasks.Seconds(requestKept.Seconds())) < h.now })
	}
	h.repeated[request] = h.now
}

// keepStart writes the parent's step with its children.
func (h *Home) keepStart(s *Start, ids []tasks.ID) {
	if s.Step != nil && s.Parent != "" {
		returned, _ := json.Marshal(ids)
		s.Step.Result, s.Step.Finished = string(ids[0]), h.now
		if len(ids) > 1 {
			s.Step.Result += " and more"
		}
		h.keepStep(s.Parent, s.Step.Name, returned, s.Step)
	}
}

// adopt tells the parent of a child to come, if there is one.
func (h *Home) adopt(child *tasks.Invocation) error {
	if child.Parent == "" {
		return nil
	}
	parent := h.peek(child.Parent)
	if parent == nil {
		return tasks.About(child.Parent, tasks.ErrNoParent)
	}
	if parent.Cancelled != 0 {
		child.Cancel(h.now)
	}
	if !h.isForeign(parent.ID) {
		h.tell(parent.ID, hasChildren)
	}
	return nil
}

func (h *Home) begin(q *queue, v tasks.Invocation) *tasks.Invocation {
	q.tally.Place = max(q.tally.Place+1, h.now)
	v.ID, v.Created = tasks.NewID(q.f.Queue, q.tally.Place, rand.Uint32()), h.now //nolint:gosec // no secret
	v.Caller = h.callerOf(&v)
	v.Begin(&q.f.Policy, h.now)
	if v.Parent != "" {
		h.put(childrenOf(v.Parent)+string(v.ID), nil)
	}
	h.save(unborn, &v)
	return &v
}
