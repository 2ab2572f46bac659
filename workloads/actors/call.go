package actors

import (
	"context"
	"errors"
	"time"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Routing of a message to the node where its actor is active.

const (
	defaultQueueTimeout = time.Minute
	registerGrace       = time.Second // a call may arrive before the actor's host has registered
)

// errMoved means that the request had no effect, and must be routed again.
var errMoved = errors.New("the actor is not here")

// verb is the operation of a request. The numbers are sent between nodes.
type verb int

const (
	verbInvoke      verb = iota
	verbActivate         // activate, and run the init action
	verbEnsureOwner      // make sure that the activation is the only one
	verbRestore          // restore request.Revision
	verbDelete
	verbImport // import Payload as the state, with Metadata as its tags
)

// request is an entry in a mailbox.
type request struct {
	Message
	Verb     verb   `json:"verb,omitempty"`
	OneWay   bool   `json:"one_way,omitempty"` // acknowledged as soon as it is in the mailbox
	Ack      *ack   `json:"receipt,omitempty"` // set for a stored message
	Revision uint64 `json:"revision,omitempty"`

	Overwrite bool `json:"overwrite,omitempty"` // see Actors.Import

	forwarded bool
	deadline  time.Time  // for the start of the turn
	done      chan reply // set while a caller waits in the mailbox
}

type reply struct {
	Result   Value    `json:"result,omitzero"`
	Next     *Message `json:"next,omitempty"`
	Revision uint64   `json:"revision,omitempty"`
	ReadOnly bool     `json:"read_only,omitempty"` // the turn left the state as it was, and sent nothing

	Import yr.ImportOutcome `json:"import,omitempty"`

	err error
}

// Result is the result of a call.
type Result struct {
	Value
	Changed bool // the call, or the first call with its key, changed a state or sent a message
}

// Call runs an action at most once and returns its result. If the action forwards the call, the result comes from the last actor.
func (a *Actors) Call(ctx context.Context, m Message) (Result, error) {
	r, err := a.route(ctx, &request{Message: m.WithTrace(ctx)})
	if err != nil {
		return Result{}, err
	}
	return a.followForwards(ctx, r)
}

func (a *Actors) followForwards(ctx context.Context, r reply) (_ Result, err error) {
	changed := !r.ReadOnly
	for hops := 0; r.Next != nil && err == nil; hops++ {
		if hops == MaxHops {
			return Result{}, tooManyHops(r.Next.To)
		}
		r, err = a.route(ctx, &request{Message: *r.Next})
		changed = changed || !r.ReadOnly
	}
	return Result{r.Result, changed}, err
}

func tooManyHops(to yr.Actor) error {
	return Errorf(to, yr.InvokeUsage, "a call was forwarded or piped %d times, which is the limit; look for a circle", MaxHops)
}

// Send returns once a message is in its actor's mailbox. Messages for a topic or with a due time are stored instead.
func (a *Actors) Send(ctx context.Context, m Message) error {
	m = m.WithTrace(ctx)
	if m.published() || !m.Due.IsZero() {
		return a.Store(m)
	}
	_, err := a.route(ctx, &request{Message: m, OneWay: true})
	return err
}

// Store returns once a message is in the records. The message stays there until its action succeeds or it becomes a dead letter.
func (a *Actors) Store(m Message) error {
	if m.published() && m.Key != "" {
		return a.publishOnce(m)
	}
	writes, err := a.messageWrites(m)
	if err == nil && !m.published() {
		_, _, err = a.lookUp(&request{Message: m})
	}
	if err != nil {
		return err
	}
	a.enable()
	return a.store.write(writes...)
}

// hot: once per message.
func (a *Actors) route(ctx context.Context, r *request) (reply, error) {
	if err := r.check(); err != nil {
		return reply{}, err
	}
	timeout, begun := min(r.QueueTimeout, MaxQueueTimeout), time.Now()
	if timeout <= 0 {
		timeout = defaultQueueTimeout
	}
	r.deadline = begun.Add(timeout)
	backoff := retry.Backoff{Min: time.Millisecond, Max: 10 * retryDelay}
	for delay := time.Duration(0); ; delay = backoff.Next() { // the first retry is immediate
		resp, err := a.routeOnce(ctx, r)
		switch {
		case errors.Is(err, errDelivered):
			return reply{}, nil
		case err == nil, r.forwarded:
			return resp, err
		case errors.Is(err, yr.InstanceNotFound) && r.Ack == nil && time.Since(begun) < min(timeout, registerGrace):
		case r.waitsForMachine(err) && time.Since(begun)+timeout < MaxQueueTimeout && !a.Stopping():
			r.deadline = time.Now().Add(timeout)
		case !errors.Is(err, errMoved):
			return resp, err
		case a.Stopping():
			return resp, Errorf(r.To, yr.Finalized, "node %s is stopping; the action did not run. Call another node", a.opt.Node)
		case time.Now().After(r.deadline):
			return resp, Errorf(r.To, yr.Communication, "its node was not reached for %v; the action did not run. See `yr nodes`", timeout)
		}
		if !retry.Sleep(ctx, delay) {
			return resp, Errorf(r.To, yr.Interrupted, "the caller has gone")
		}
	}
}

// waitsForMachine reports whether only the default timeout has ended a request whose machine is starting.
func (r *request) waitsForMachine(err error) bool {
	return r.QueueTimeout <= 0 && r.Ack == nil && yr.GrowthOf(err).Starting
}

func errMachineStarting(to yr.Actor, code yr.Code) error {
	const text = "a machine is still starting for its class, so the action did not run; wait longer, or see `yr pools`"
	return yr.E("actor "+to.String(), code, text).WithGrowth(yr.Growth{Possible: true, Starting: true})
}

func (a *Actors) routeOnce(ctx context.Context, r *request) (reply, error) {
	act, owner, err := a.find(r)
	if err != nil {
		return reply{}, err
	}
	if act != nil {
		return act.submit(ctx, r)
	}
	resp, err := reply{}, errMoved
	if !r.forwarded {
		resp, err = a.peers.forward(ctx, owner, r)
	}
	if err != nil {
		a.mu.Lock()
		delete(a.ownerCache, r.To)
		a.mu.Unlock()
	}
	return resp, err
}

// finishAsync follows the forwards of a message that has no waiting caller, and logs any failure.
func (a *Actors) finishAsync(m *Message, r reply) {
	if r.err == nil {
		_, r.err = a.followForwards(a.running, r)
	}
	if r.err != nil {
		a.asyncFailures.Add(1)
		a.opt.Log.Warn().Stringer("actor", m.To).Str("action", m.Action).Err(r.err).Msg("a message that nobody waits for has failed")
	}
}
