package sandboxes

// What any node does for a request: it reads the record, chooses a node, and asks that node to act.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/pkg/durable"
	"yr/pkg/peer"
	"yr/pkg/retry"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/internal/rpc"
)

const (
	requestTimeout  = 10 * time.Second // of a request to the records or to a guest
	scheduleTimeout = 30 * time.Second // unless the spec has one
	// attemptTimeout is how long a sandbox waits for resources on one node before the others are considered.
	attemptTimeout = 2 * time.Second
	retryPause     = 50 * time.Millisecond
	pauseAttempts  = 5
)

// The operations of a node on its sandboxes.
const (
	opStart    = "start"
	opPause    = "pause"
	opCopy     = "copy"     // store the files of a stopped sandbox
	opSnapshot = "snapshot" // the response's Copy is the snapshot
	opCheck    = "check"    // only bring the node in line with the record
)

// request is sent between nodes as JSON. The response is the sandbox's record.
type request struct {
	Op        string
	Tenant    core.Tenant
	ID        string
	New       *record       // opStart: the sandbox to create, unless it exists
	Options   *Spec         // opStart: has the resources and variables of a resumed sandbox; nil: they stay
	Placement string        // opStart: from Agent.Where
	Wait      time.Duration // opStart: for resources
	TTL       time.Duration // opPause
}

var errNodeDown = errors.New("the node is down")

func (s Service) ask(ctx context.Context, node core.Node, q request) (r *record, err error) {
	q.Tenant = s.tenant
	if node == s.all.opt.Node {
		return s.all.handle(ctx, &q)
	}
	nodes, err := s.all.opt.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(q)
	view, up := findNode(nodes, node)
	if up && err == nil {
		text, err = s.all.peers.Call(ctx, view.Address, &text)
	}
	switch {
	case errors.Is(err, peer.ErrProtocol):
	case !up, errors.Is(err, rpc.ErrNoResponse) && ctx.Err() == nil:
		advice := "its files are on node " + string(node) + "; start that node again, or delete the sandbox"
		err = &core.Error{Op: "sandbox " + q.ID, Code: core.Communication, Msg: advice, Err: errNodeDown}
	case err == nil:
		err = json.Unmarshal(text, &r)
	}
	return r, err
}

func (s *Sandboxes) handleEncoded(ctx context.Context, text *[]byte) ([]byte, error) {
	var q request
	if err := json.Unmarshal(*text, &q); err != nil {
		return nil, err
	}
	r, err := s.handle(ctx, &q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(r)
}

func (s Service) handleOf(r *record) (*Sandbox, error) {
	instance, err := s.client.InstanceWithID(core.SandboxLanguage, r.Instance)
	return &Sandbox{ID: r.ID, service: s, record: r, instance: instance}, err
}

// FindRunning returns a handle that resumes nothing. It fails with InstanceNotFound unless the sandbox runs.
func (s Service) FindRunning(ctx context.Context, id string) (*Sandbox, error) {
	instance, err := s.client.InstanceOf(ctx, namespace, id)
	if core.CodeOf(err) == core.InstanceNotFound {
		err = notFound(id)
	}
	return &Sandbox{ID: id, service: s, instance: instance}, err
}

// Find returns a sandbox, which it resumes if necessary.
func (s Service) Find(ctx context.Context, id string) (*Sandbox, error) {
	if r := s.all.runningHere(ownerName(s.tenant, id)); r != nil {
		return s.handleOf(r)
	}
	switch r, err := s.read(ctx, id); {
	case err != nil:
		return nil, err
	case r != nil && r.State == Running:
		return s.handleOf(r)
	}
	return s.Resume(ctx, id)
}

// Resume starts a stopped sandbox. Repeating it is no error.
func (s Service) Resume(ctx context.Context, id string) (*Sandbox, error) {
	return (&opening{Service: s, id: id}).open(ctx)
}

// ResumeFromLastPause is Resume, except that a sandbox whose disk is unavailable goes back to its last stored copy.
func (s Service) ResumeFromLastPause(ctx context.Context, id string) (*Sandbox, error) {
	return (&opening{Service: s, id: id, fromLastPause: true}).open(ctx)
}

// Create starts a sandbox, with the files of a snapshot unless that is nil. If the ID exists, it resumes that sandbox.
func (s Service) Create(ctx context.Context, id string, spec Spec, from *Snapshot, by Opener) (Holding, error) {
	asked := &record{Tenant: s.tenant, ID: id, Spec: spec, Copy: from, WorkDir: by.WorkDir}
	if by.Handle != "" {
		asked.Handles = []string{by.Handle}
	}
	for attempt := 1; ; attempt++ {
		var holding Holding
		box, err := (&opening{Service: s, id: id, asked: asked, options: &spec}).open(ctx)
		if err == nil && box.record != nil {
			holding, err = s.Hold(ctx, id, by.Handle)
		}
		wasDeleted := core.CodeOf(err) == core.InstanceNotFound
		if !wasDeleted || !retry.Sleep(ctx, retry.Delay(retryPause, time.Second, attempt)) {
			return holding, err
		}
	}
}

// opening is the state of one request to create or resume a sandbox.
type opening struct {
	Service
	id       string
	asked    *record // nil: the sandbox must exist
	options  *Spec   // those of asked
	deadline time.Time
	unplaced *wirepb.Options // for which the last placement found no room; nil if it did

	machineStarting bool // by the last placement
	fromLastPause   bool // the caller accepts an earlier copy
}

func (o *opening) open(ctx context.Context) (*Sandbox, error) {
	timeout := cmp.Or(cmp.Or(o.options, &Spec{}).ScheduleTimeout, scheduleTimeout)
	o.deadline = time.Now().Add(timeout)
	defer o.endShortage()
	for attempt := 1; ; attempt++ {
		box, err := o.attemptInTime(ctx)
		if o.machineStarting && (o.options == nil || o.options.DefaultTimeout) {
			o.deadline, o.machineStarting = time.Now().Add(timeout), false
		}
		o.renewShortage(err)
		if err == nil && o.asked != nil && box.record != nil && !box.record.sameOptions(o.asked.Spec) {
			return nil, errOtherOptions(o.id) // it was running, or a concurrent request has created it
		}
		code := core.CodeOf(err)
		transient := code == core.ResourceNotEnough || code == core.Communication && !errors.Is(err, errNodeDown)
		if !transient || time.Now().After(o.deadline) || !retry.Sleep(ctx, retry.Delay(retryPause, time.Second, attempt)) {
			return box, err
		}
	}
}

// attemptInTime applies a default timeout. The caller's context has a timeout that the user gave.
func (o *opening) attemptInTime(ctx context.Context) (*Sandbox, error) {
	if o.options != nil && o.options.DefaultTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, o.deadline.Add(attemptTimeout))
		defer cancel()
	}
	return o.attempt(ctx)
}

func errOtherOptions(id string) error {
	return core.E("sandbox", core.InstanceDuplicated, "%s exists with other options; to change its CPU, memory or "+
		"variables, pause it first, on an upgraded node. For other changes, delete it or choose another name", id)
}

func (o *opening) attempt(ctx context.Context) (*Sandbox, error) {
	r, err := o.read(ctx, o.id)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return o.openUnrecorded(ctx)
	}
	wanted := *r
	if o.asked != nil {
		wanted.Spec.adopt(o.options)
		if !wanted.sameOptions(o.asked.Spec) {
			return nil, errOtherOptions(o.id)
		}
	}
	started, err := o.startWithDisk(ctx, r)
	if err == nil {
		return o.handleOf(started)
	}
	lacksDisk := errors.Is(err, errNodeDown) || strings.Contains(err.Error(), diskMissing)
	if lacksDisk && r.Earlier != nil {
		return nil, o.rollBack(ctx, r, err)
	}
	if code := core.CodeOf(err); r.Copy == nil && code != core.ResourceNotEnough && code != core.ResourceConfigError {
		return nil, err
	}
	place, nowhere := o.place(ctx, &wanted, string(r.Node))
	if nowhere != nil || place.Waits != "" {
		if errors.Is(err, errNodeDown) {
			err = cmp.Or(nowhere, place.NoRoom("start a sandbox"))
		}
		return nil, err
	}
	if r.Copy == nil {
		if _, err := o.ask(ctx, r.Node, request{Op: opCopy, ID: o.id}); err != nil {
			return nil, err
		}
	}
	return o.startOn(ctx, place, nil)
}

// startWithDisk asks the node that has the sandbox's disk. That node may not have heard of its cordon yet.
func (o *opening) startWithDisk(ctx context.Context, r *record) (*record, error) {
	nodes, err := o.all.opt.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	if view, _ := findNode(nodes, r.Node); view.State == core.NodeCordoned && r.State != Running {
		return nil, noRoom("its node " + string(r.Node) + " is cordoned, and no other has room")
	}
	return o.ask(ctx, r.Node, request{
		Op: opStart, ID: o.id, Options: o.options, Placement: core.NewID().String(), Wait: attemptTimeout,
	})
}

func noRoom(why string) error { return core.E("start a sandbox", core.ResourceNotEnough, "%s", why) }

func (o *opening) place(ctx context.Context, r *record, avoid ...string) (core.Placement, error) {
	options := o.instanceOptions(r)
	options.Affinities = slices.Clone(r.Spec.Affinities)
	if len(avoid) > 0 {
		if len(options.Affinities) == 0 {
			options.Affinities = []yr.Affinity{{Required: true}}
		}
		for i, rule := range options.Affinities { // a node needs to meet only one of the rules
			options.Affinities[i].Tests = append(slices.Clip(rule.Tests), yr.LabelTest{Key: "NODE_ID", Values: avoid, Not: true})
		}
	}
	message, err := options.Message()
	if err != nil {
		return core.Placement{}, err
	}
	place, err := o.all.opt.Agent.Where(ctx, o.tenant, message)
	o.machineStarting = place.Growth.Starting
	if place.Waits == "" {
		o.endShortage()
	} else if o.unplaced == nil {
		o.unplaced = proto.CloneOf(message)
		o.unplaced.Account = "sandbox" // the kind of demand
	}
	return place, err
}

// renewShortage lets a node pool grow for the sandbox if an attempt has found no room.
func (o *opening) renewShortage(failure error) {
	if o.unplaced != nil && errors.Is(failure, core.ResourceNotEnough) {
		o.all.opt.Agent.SetShortage(o.id, o.tenant, o.unplaced, func() int { return 1 }, attemptTimeout+3*time.Second)
	}
}

func (o *opening) endShortage() {
	if o.unplaced != nil {
		o.all.opt.Agent.SetShortage(o.id, o.tenant, o.unplaced, nil, 0)
		o.unplaced = nil
	}
}

func (o *opening) create(ctx context.Context, r *record) (*Sandbox, error) {
	place, err := o.place(ctx, r)
	switch {
	case err != nil:
		return nil, err
	case place.Node == "":
		return nil, place.NoRoom("start a sandbox")
	}
	return o.startOn(ctx, place, r)
}

func (o *opening) startOn(ctx context.Context, place core.Placement, created *record) (*Sandbox, error) {
	wait := min(max(time.Until(o.deadline), retryPause), attemptTimeout)
	r, err := o.ask(ctx, place.Node, request{
		Op: opStart, ID: o.id, New: created, Options: o.options, Placement: place.ID.String(), Wait: wait,
	})
	switch {
	case errors.Is(err, errNodeDown), errors.Is(err, peer.ErrProtocol): // the latter while the node starts
		return nil, noRoom("node " + string(place.Node) + " has room, but does not answer")
	case err != nil:
		return nil, err
	}
	return o.handleOf(r)
}

// Pause ends the processes of a sandbox, and stores a copy of its files for some time. Repeating it is no error.
func (s Service) Pause(ctx context.Context, id string, ttl time.Duration) (*Snapshot, error) {
	for attempt := 1; ; attempt++ {
		n, err := s.pauseOnce(ctx, id, ttl)
		mayHaveMoved := core.CodeOf(err) == core.Communication && !errors.Is(err, errNodeDown)
		if !mayHaveMoved || attempt == pauseAttempts || !retry.Sleep(ctx, retryPause) {
			return n, err
		}
	}
}

func (s Service) pauseOnce(ctx context.Context, id string, ttl time.Duration) (*Snapshot, error) {
	r, err := s.read(ctx, id)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return s.pauseLegacy(ctx, id, ttl)
	}
	if _, err := s.Hold(ctx, id, ""); err != nil {
		return nil, err
	}
	paused, err := s.ask(ctx, r.Node, request{Op: opPause, ID: id, TTL: ttl})
	if errors.Is(err, errNodeDown) && r.Copy != nil { // only a node with the disk can store a copy for the new time
		var box *Sandbox
		if box, err = s.Resume(ctx, id); err == nil {
			paused, err = s.ask(ctx, box.Node(), request{Op: opPause, ID: id, TTL: ttl})
		}
	}
	if err == nil && len(paused.Handles) > 0 { // it was deleted and created again meanwhile
		_, err = s.Hold(ctx, id, "")
	}
	if err != nil {
		return nil, err
	}
	return paused.Copy, nil
}

// Delete removes a sandbox and its files. A node that is down removes its disk when it is back.
func (s Service) Delete(ctx context.Context, id string) error {
	for {
		r, err := s.read(ctx, id)
		if err != nil {
			return err
		}
		if r == nil {
			return s.deleteLegacy(ctx, id)
		}
		if err := s.remove(ctx, r); !errors.Is(err, errChanged) {
			return err
		}
	}
}

// remove deletes a sandbox. It fails with errChanged if the record has changed since it was read.
func (s Service) remove(ctx context.Context, r *record) error {
	if err := s.apply(ctx, s.all.opt.Records, r, durable.Write{Delete: true}); err != nil {
		return err
	}
	s.discard(ctx, r.Copy)
	switch _, err := s.ask(ctx, r.Node, request{Op: opCheck, ID: r.ID}); {
	case errors.Is(err, errNodeDown):
		s.trim(r.ID)
	case !errors.Is(err, errChanged): // that would concern a new sandbox with the same name
		return err
	}
	return nil
}
