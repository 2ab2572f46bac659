package data

import (
	"slices"
	"time"

	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// keySet binds keys to values. Those in the session's slabs become objects first.
//
// hot: every write of keys.
func (s *Session[W]) keySet(flags uint8, corr uint64, body []byte) error {
	h, rest, err := wire.DecodeKeySet(body)
	if err != nil {
		return err
	}
	d := s.d
	k := &d.keyState
	if h.Mode.IsPromise() {
		h.Consistency = yr.Causal
	}
	source := sourceOf(h.Mode)
	var refusal error
	h.Mode, refusal = d.storedMode(h.Mode)
	writes := k.writes[:0]
	k.writes = nil // the response may reenter this function
	var w wire.KeyWrite
	request := &setRequest[W]{keyCaller: keyCaller[W]{s, corr}}
	tenant := s.namespace(flags)
	for range h.N {
		if rest, err = wire.NextKeyWrite(rest, h.Flags, &w); err != nil {
			break
		}
		writes = append(writes, keys.Write{})
		write := &writes[len(writes)-1]
		write.Key = w.Key
		if err = request.keyBinding(tenant, values.HintsOf(h.Mode, h.Flags&wire.SetDisk != 0), &w, &write.Binding); err != nil {
			writes = writes[:len(writes)-1]
			break
		}
		w.Nested.Each(func(key []byte) { write.Nested = append(write.Nested, key) })
		w.Nested = nil
	}
	if err != nil {
		for i := range writes {
			if id := writes[i].Object; !id.IsZero() {
				k.Drop(id)
			}
		}
		request.answered()
		return err
	}
	large := len(request.places) > 0
	request.wantsSecondHolder = h.Flags&wire.SetSecondHolder != 0 || d.opt.SecondHolder && flags&wire.KeyHidden == 0
	set := &request.first
	*set = keys.Set{
		Tenant: tenant, Session: s.id, Mode: h.Mode, Existence: h.Existence, Consistency: h.Consistency,
		Disk: h.Flags&wire.SetDisk != 0, Seal: h.Flags&wire.SetSeals != 0, TTL: time.Duration(h.TTL) * time.Second,
		Deadline: d.now.Add(time.Duration(h.Timeout) * time.Millisecond), Caller: &request.keyCaller, Writes: writes,
		ModeSource: source, MayStayAlone: h.Flags&wire.SetSecondHolder == 0,
	}
	if refusal != nil {
		s.refuseWrites(corr, writes, refusal)
		request.answered()
	} else {
		request.start(large)
	}
	if large {
		d.makeRoomEarly()
	}
	if h.TTL > 0 {
		d.tickBy(d.now.Add(set.TTL))
	}
	clear(writes)
	k.writes = writes
	return nil
}

// setRequest is the state of a write until its response, in one allocation.
type setRequest[W any] struct {
	keyCaller[W]
	first keys.Set  // refers to the frame
	set   *keys.Set // first, or a copy that outlives the frame
	held  []func()
	done  bool

	places []yr.Place // in the session's slabs; a repetition in another mode has none

	wantsSecondHolder bool
	then              func([]keys.Outcome, error) // takes the result of a repetition; nil: the session gets it
}

// start does what the mode of r.first needs, and binds the keys. large says whether any value is an object.
//
// hot: every write of keys.
func (r *setRequest[W]) start(large bool) {
	d, set := r.session.d, &r.first
	k := &d.keyState
	writesThrough := set.Mode == yr.WriteThrough && d.opt.Second != nil
	switch {
	case large && writesThrough && slices.ContainsFunc(set.Writes, needsStaging):
		r.set = cloneSet(set)
		r.session.stageSet(r.set, r.finishUnlessOtherMode)
	case large && !writesThrough && r.wantsSecondHolder, set.Mode == yr.Replicated && (large || k.NeedsGroups(set)):
		r.set = cloneSet(set)
		k.SetWithSecondHolder(r.set, func(failed []keys.Outcome, err error) {
			if err != nil && large { // no small value is retried, because the error says that nothing was changed
				r.finishUnlessOtherMode(failed, err)
			} else {
				r.respond(failed, err)
			}
		})
	default:
		r.set, r.held = set, d.holdUnsaved(set)
		k.Set(set, r.respond)
		if !r.done { // a retry needs the request after its frame is gone
			r.set = cloneSet(set)
		}
	}
}

// respond takes the outcomes of an attempt. Writes that have failed for lack of memory are retried.
func (r *setRequest[W]) respond(failed []keys.Outcome, err error) {
	r.done = true
	r.session.d.releaseAll(r.held)
	mayBeRepeated := func(o keys.Outcome) bool { return o.Code == yr.StoreFull || o.NeedsOtherMode() }
	if !slices.ContainsFunc(failed, mayBeRepeated) {
		r.finish(failed, err)
		return
	}
	r.set = cloneSet(r.set)
	isGone := func() bool { return r.session.closed }
	if r.needsOtherMode(failed) || !r.session.d.keyState.RetryWrites(r.set, failed, isGone, r.finishUnlessOtherMode) {
		r.finishUnlessOtherMode(failed, err)
	}
}

func (r *setRequest[W]) needsOtherMode(failed []keys.Outcome) bool {
	return r.set.ModeSource != keys.NamedMode && slices.ContainsFunc(failed, keys.Outcome.NeedsOtherMode)
}

func (r *setRequest[W]) finishUnlessOtherMode(failed []keys.Outcome, err error) {
	if r.needsOtherMode(failed) {
		r.repeatInKeysModes(failed, err)
	} else {
		r.finish(failed, err)
	}
}

func (r *setRequest[W]) finish(failed []keys.Outcome, err error) {
	if r.then != nil {
		r.then(failed, err)
	} else {
		r.session.keyDone(r.corr, failed, err)
		r.answered()
	}
}

// answered lets the places of the request be freed.
func (r *setRequest[W]) answered() {
	for _, place := range r.places {
		r.session.d.lockRouter()
		r.session.holder.Answered(place)
	}
	r.places = nil
}

// keyBinding fills an empty b with what a written key will be bound to.
//
// hot: every key that is written.
func (r *setRequest[W]) keyBinding(tenant yr.Tenant, hints values.Hints, w *wire.KeyWrite, b *keys.Binding) (err error) {
	switch v := &w.Value; {
	case v.Kind == wire.Inline && len(v.Data) <= wire.MaxInlinePut:
		b.Value = v.Data
	case v.Kind == wire.Inline:
		return yr.E("set "+string(w.Key), yr.ParamInvalid, "%d bytes are over the limit of %d for a value inside its message; write it to a slab", len(v.Data), wire.MaxInlinePut)
	case v.Kind == wire.Placed:
		b.Size = v.Place.Length
		objects := r.session.d.objects()
		var place yr.Place
		if place, err = r.session.holder.Publish(v.Place); err == nil {
			r.places = append(r.places, v.Place)
			b.Object, err = objects.CreateWith(hints, tenant, w.Key, place, v.Contains.List())
		}
	default:
		return yr.E("set "+string(w.Key), yr.ParamInvalid, "a key cannot be bound to an error")
	}
	return err
}

// keyDone sends a response that carries no values.
func (s *Session[W]) keyDone(corr uint64, outcomes []keys.Outcome, err error) {
	s.keysAnswered(corr)
	h := wire.KeyHead{Code: yr.CodeOf(err), N: len(outcomes)}
	if err != nil {
		h.Text = []byte(s.explainFull(err).Error())
	}
	s.queue(func(dst []byte) []byte {
		dst, at := wire.AppendKeyDone(dst, corr, &h)
		for _, o := range outcomes {
			dst = wire.AppendKeyOutcome(dst, wire.KeyOutcome{Index: uint32(o.Index), Code: o.Code, Number: o.Number}) //nolint:gosec // at most yr.MaxKeysExists
		}
		return wire.EndKeys(dst, at)
	})
}
