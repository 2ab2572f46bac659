package actors

import (
	"errors"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// A turn is the processing of one request by an actor.

// hot: once per message.
func (act *activation) turn(r *request) reply {
	act.mu.Lock()
	defer act.mu.Unlock()
	resp, err := act.serveTraced(r)
	resp.err = err
	now, c := time.Now(), act.a.catalog.Load()
	act.idleBy = now.Add(retryDelay)
	if t := c.typeOf(act.Actor, act.typeName, ""); t != nil {
		if act.moving || !act.pooled() && c.hostedElsewhere(t) {
			act.idleBy = now // deactivate, so that the actor moves to another node
		} else {
			act.idleBy = now.Add(max(t.Idle, time.Millisecond))
		}
	}
	act.setTimer(now)
	return resp
}

func (act *activation) serve(r *request) (reply, error) {
	if act.a.running.Err() != nil {
		return reply{}, errMoved
	}
	if err := act.ensureOwner(r.deadline); err != nil {
		if r.OneWay {
			err = errMoved
		}
		return reply{}, err
	}
	switch r.Verb {
	case verbEnsureOwner:
		return reply{}, nil
	case verbRestore:
		return act.restore(r.Revision)
	case verbDelete:
		return reply{}, act.erase()
	case verbImport:
		return act.importState(r)
	}
	t, err := act.a.typeFor(r, act.typeName)
	if err != nil {
		return reply{}, err
	}
	if r.Ack != nil && r.Ack.NextTick != nil && t.Timers[r.Action] == 0 {
		return reply{}, Errorf(r.To, yr.FunctionNotFound, "%s is a timer no more", r.Action)
	}
	if err := act.prepare(r, t); err != nil || r.Verb == verbActivate {
		return reply{}, err
	}
	if err := act.a.store.checkUnchanged(r.Ack); err != nil {
		return reply{}, err
	}
	if first, found, err := act.a.store.receiptOf(r); err != nil {
		return reply{}, err
	} else if found {
		return act.replayReceipt(t, r, first)
	}
	out := Outcome{State: act.state, Result: act.state.Value}
	if t.runs(r.Action) {
		if out, err = act.run(r.Message, t, r.hostDeadline(t)); err != nil {
			return reply{}, err
		}
		if t.Sourceable {
			out.Effects = append(out.Effects, act.a.catalog.Load().feed(t, &r.Message, out.State)...)
		}
	}
	if err := act.a.translateEffects(t, out.Effects); err != nil {
		return reply{}, err
	}
	return act.commitRequest(t, r, &out)
}

// commitRequest commits a request's outcome together with its ack and its receipt.
func (act *activation) commitRequest(t *Type, r *request, out *Outcome) (reply, error) {
	out.continueTrace(r.Trace)
	if next := out.Next; next != nil {
		next.Key, next.Hops = nextKey(r.Key), r.Hops+1
	}
	if r.Ack != nil && out.Next != nil { // a stored message is forwarded as a stored message
		if r.Hops >= MaxHops {
			return reply{}, tooManyHops(r.To)
		}
		out.Effects, out.Next = append(out.Effects, *out.Next), nil
	}
	resp := reply{Result: out.Result, Next: out.Next, ReadOnly: !out.Changed && len(out.Effects) == 0 && act.state.equal(out.State)}
	writes := r.Ack.writes()
	if r.Key != "" && !resp.ReadOnly {
		writes = append(writes, act.a.store.sealReceipt(r, resp))
	}
	if err := act.commit(t, out, writes...); err != nil {
		return reply{}, err
	}
	return resp, nil
}

// replayReceipt returns the reply of the first request with the same key.
func (act *activation) replayReceipt(t *Type, r *request, first reply) (reply, error) {
	if r.Ack != nil {
		first.Next = nil
	}
	return first, act.commit(t, &Outcome{State: act.state}, r.Ack.writes()...)
}

// hostDeadline returns how long a request waits for a host. It is zero for stored messages, which wait in the records, and for getters,
// which need no host.
func (r *request) hostDeadline(t *Type) time.Time {
	if r.Ack != nil || r.Verb == verbInvoke && !t.runs(r.Action) {
		return time.Time{}
	}
	return r.deadline
}

// prepare loads the state, stores the subscriptions and runs the init action, unless that is already done.
func (act *activation) prepare(r *request, t *Type) error {
	if !act.loaded {
		act.state = t.Initial
		if t.Durable && act.head.Revision > 0 {
			saved, err := act.a.store.snapshot(act.Actor, act.head.Revision)
			if err != nil {
				return err
			}
			act.state = saved.State
		}
		act.loaded = true
	}
	if act.subscribed != t {
		if err := act.a.subscribe(act.Actor, t); err != nil {
			return err
		}
		act.subscribed = t
	}
	if act.initialized || t.Init == "" {
		return nil
	}
	init := Message{To: act.Actor, Action: t.Init, Payload: Value{Type: Nothing}, Caller: act.Actor}
	out, err := act.run(init, t, r.hostDeadline(t))
	switch {
	case errors.Is(err, yr.ResourceNotEnough) && !t.runs(r.Action):
		return nil
	case errors.Is(err, yr.ResourceNotEnough), errors.Is(err, errMoved):
		return err
	case err != nil:
		act.a.finishAsync(&init, reply{err: err})
		out.State = act.state
	}
	err = act.commit(t, &Outcome{State: out.State})
	act.initialized = err == nil
	return err
}

// run runs an action on a host, waiting for a free host until the deadline. It releases act.mu in the meantime.
func (act *activation) run(m Message, t *Type, deadline time.Time) (Outcome, error) {
	a, turn := act.a, &Turn{Message: m, Type: t, State: act.state}
	backoff := retry.Backoff{Min: time.Millisecond, Max: 10 * retryDelay}
	for {
		act.mu.Unlock()
		out, err := a.run(turn, true)
		if err != nil {
			act.machine.Observe(yr.GrowthOf(err))
		}
		again := errors.Is(err, ErrBusy) && time.Now().Before(deadline) && backoff.Sleep(a.accepting)
		act.mu.Lock()
		switch {
		case again:
			if err := act.ensureOwner(deadline); err != nil {
				return out, err
			}
			continue
		case errors.Is(err, ErrBusy) && act.machine.Starting():
			return out, errMachineStarting(m.To, yr.ResourceNotEnough)
		case errors.Is(err, ErrBusy) && t.Code != nil:
			return out, Errorf(m.To, yr.ResourceNotEnough, "no process for its class is ready, so %s did not run; `yr list instances` shows whether it waits for room or for packages", m.Action)
		case errors.Is(err, ErrBusy):
			return out, Errorf(m.To, yr.ResourceNotEnough, "no program hosts its type %s, so %s did not run; start the application, as in `yr actors run -- python main.py`", t.Name, m.Action)
		case err != nil && a.running.Err() != nil:
			err = Errorf(m.To, yr.Communication, "node %s stopped while %s ran; the state is as before", a.opt.Node, m.Action)
		}
		a.turns.Add(1)
		if err != nil {
			a.failures.Add(1)
		}
		return out, err
	}
}

// commit applies an outcome atomically with any additional writes.
func (act *activation) commit(t *Type, out *Outcome, more ...durable.Write) error {
	if size := max(out.State.size(), out.Result.size()); size > MaxValue {
		return Errorf(act.Actor, yr.ParamInvalid, "the action made a state or result of %d bytes, and at most %d are possible; the state is as before", size, MaxValue)
	}
	writes, err := act.a.messageWrites(out.Effects...)
	if err != nil {
		return err
	}
	writes = append(writes, more...)
	now := time.Now()
	if err = act.ensureOwner(now.Add(storeTimeout)); err == nil {
		state, saveBy := act.state, act.saveBy
		if t.Durable && !act.pooled() && !act.dirty() && !state.equal(out.State) {
			act.saveBy = now.Add(t.Snapshot)
		}
		act.state = out.State
		saveNow := out.Checkpoint || t.Snapshot <= 0 || act.refused && !state.equal(out.State)
		if len(writes) > 0 || act.dirty() && saveNow {
			if err = act.save(writes...); err != nil {
				act.state, act.saveBy = state, saveBy
			}
		}
	}
	switch {
	case errors.Is(err, errMoved):
		return Errorf(act.Actor, yr.Communication, "it went to another node while the action ran, whose changes are dropped; call again")
	case errors.Is(err, durable.ErrLimit):
		return Errorf(act.Actor, yr.ParamInvalid, "the action sent too much at once, and the state is as before: %s", yr.Reason(err))
	}
	return err
}
