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
	var refusal error
	h.Mode, refusal = d.storedMode(h.Mode)
	writes := k.writes[:0]
	k.writes = nil // the response may reenter this function
	var w wire.KeyWrite
	large := false
	tenant := s.namespace(flags)
	for range h.N {
		if rest, err = wire.NextKeyWrite(rest, h.Flags, &w); err != nil {
			break
		}
		writes = append(writes, keys.Write{})
		write := &writes[len(writes)-1]
		write.Key = w.Key
		if err = s.keyBinding(tenant, values.HintsOf(h.Mode, h.Flags&wire.SetDisk != 0), &w, &write.Binding); err != nil {
			writes = writes[:len(writes)-1]
			break
		}
		large = large || w.Value.Kind == wire.Placed
		w.Nested.Each(func(key []byte) { write.Nested = append(write.Nested, key) })
		w.Nested = nil
	}
	if err != nil {
		for i := range writes {
			if id := writes[i].Object; !id.IsZero() {
				k.Drop(id)
			}
		}
		return err
	}
	request := &setRequest[W]{keyCaller: keyCaller[W]{s, corr}}
	set := &request.first
	*set = keys.Set{
		Tenant: tenant, Session: s.id, Mode: h.Mode, Existence: h.Existence, Consistency: h.Consistency,
		Disk: h.Flags&wire.SetDisk != 0, Seal: h.Flags&wire.SetSeals != 0, TTL: time.Duration(h.TTL) * time.Second,
		Deadline: d.now.Add(time.Duration(h.Timeout) * time.Millisecond), Caller: &request.keyCaller, Writes: writes,
	}
	writesThrough := h.Mode == yr.WriteThrough && d.opt.Second != nil
	wantsSecondHolder := h.Flags&wire.SetSecondHolder != 0 || d.opt.SecondHolder && flags&wire.KeyHidden == 0
	set.MayStayAlone = h.Mode == yr.Replicated && h.Flags&wire.SetSecondHolder == 0
	switch {
	case refusal != nil:
		s.refuseWrites(corr, writes, refusal)
	case large && writesThrough && slices.ContainsFunc(writes, needsStaging):
		s.stageSet(corr, set)
	case large && !writesThrough && wantsSecondHolder, h.Mode == yr.Replicated && (large || k.NeedsGroups(set)):
		request.set = cloneSet(set)
		k.SetWithSecondHolder(request.set, func(failed []keys.Outcome, err error) {
			if err != nil && large { // no small value is retried, because the error says that nothing was changed
				s.keyDone(corr, failed, err)
			} else {
				request.respond(failed, err)
			}
		})
	default:
		request.set, request.held = set, d.holdUnsaved(set)
		k.Set(set, request.respond)
		if !request.done { // a retry needs the request after its frame is gone
			request.set = cloneSet(set)
		}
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
}

func (r *setRequest[W]) respond(failed []keys.Outcome, err error) {
	r.done = true
	r.session.d.releaseAll(r.held)
	if len(failed) == 0 || !r.session.retryWhenFull(r.corr, r.set, failed) {
		r.session.keyDone(r.corr, failed, err)
	}
}

// retryWhenFull retries the writes that failed for lack of memory, and responds later. It returns false if there is nothing to retry.
func (s *Session[W]) retryWhenFull(corr uint64, set *keys.Set, failed []keys.Outcome) bool {
	return s.d.keyState.RetryWrites(set, failed, func() bool { return s.closed }, func(failed []keys.Outcome, err error) { s.keyDone(corr, failed, err) })
}

// keyBinding fills an empty b with what a written key will be bound to.
//
// hot: every key that is written.
func (s *Session[W]) keyBinding(tenant yr.Tenant, hints values.Hints, w *wire.KeyWrite, b *keys.Binding) (err error) {
	switch v := &w.Value; {
	case v.Kind == wire.Inline && len(v.Data) <= wire.MaxInlinePut:
		b.Value = v.Data
	case v.Kind == wire.Inline:
		return yr.E("set "+string(w.Key), yr.ParamInvalid, "%d bytes are over the limit of %d for a value inside its message; write it to a slab", len(v.Data), wire.MaxInlinePut)
	case v.Kind == wire.Placed:
		b.Size = v.Place.Length
		objects := s.d.objects()
		var place yr.Place
		if place, err = s.holder.Publish(v.Place); err == nil {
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
