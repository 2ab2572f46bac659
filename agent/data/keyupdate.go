package data

// Serves a session's atomic updates, and its requests for a key's time to live.

import (
	"bytes"
	"math"
	"time"

	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// updateRetryDelay is the pause before repeating an update that has changed nothing.
const updateRetryDelay = 10 * time.Millisecond

// updateRequest is an update until its response. It implements values.Reader, for a value that the home cannot read.
type updateRequest[W any] struct {
	keyCaller[W]
	update keys.Update
	answer func(*wirepb.KeyAnswer, error)

	forNewKey    yr.WriteMode // the request's mode
	cannotCreate error        // why the cluster cannot keep a key of that mode
	began        time.Time    // when update.Attempt.Age was right
}

// receiptSupport says whether one kind of update gets receipts.
type receiptSupport struct {
	release     string    // that all nodes need
	lastMissing time.Time // when an older node last kept an update from getting a receipt
}

func (s *Session[W]) updateKey(flags uint8, corr uint64, ask *wirepb.KeyAsk, answer func(*wirepb.KeyAnswer, error)) {
	m := ask.GetUpdate()
	if m.GetInterrupted() {
		answer(&wirepb.KeyAnswer{}, yr.E("update", yr.Communication,
			"the connection to the node broke before the response; it may have been applied or not"))
		return
	}
	requested := yr.WriteMode(min(m.GetMode(), math.MaxUint8))
	source := sourceOf(requested)
	if m.GetModeIsDefault() {
		source = keys.DefaultMode
	}
	mode, err := s.d.storedMode(requested)
	r := &updateRequest[W]{keyCaller: keyCaller[W]{s, corr}, answer: answer, forNewKey: mode, began: s.d.now}
	switch {
	case err != nil && source == keys.NamedMode:
		answer(&wirepb.KeyAnswer{}, err)
		return
	case err != nil: // an existing key does not need the default
		r.cannotCreate, mode, source = err, yr.MemoryOnly, keys.FoundMode
	}
	r.update = keys.Update{
		Tenant: s.namespace(flags), Session: s.id, Key: m.GetKey(), Caller: &r.keyCaller,
		Mode: mode, ModeSource: source, TTL: time.Duration(m.GetTtlSeconds()) * time.Second,
		Deadline:  s.d.now.Add(keyTimeout(ask.GetTimeoutMs())),
		Increment: m.GetIncrement(), Amount: m.GetAmount(), Expected: m.GetExpected(), Value: m.GetValue(),
	}
	s.keysPending(corr, keyQuestion{since: s.d.now})
	if m.GetCaller() != 0 {
		age := time.Duration(min(m.GetAgeMs(), math.MaxUint32)) * time.Millisecond
		r.update.Attempt = keys.Attempt{Caller: m.GetCaller(), Sequence: m.GetSequence(), Age: age}
		support, require := r.receiptSupport(), s.d.opt.RequireRelease
		firstHadNone := age > 0 && support.lastMissing.After(s.d.now.Add(-age-time.Second))
		if firstHadNone || require != nil && require("repeating an update", support.release) != nil {
			r.attemptWithoutReceipt()
			return
		}
	}
	r.attempt()
}

func (r *updateRequest[W]) receiptSupport() *receiptSupport {
	if r.update.Increment {
		return &r.session.d.keyState.incrementReceipts
	}
	return &r.session.d.keyState.writeReceipts
}

// attemptWithoutReceipt is for a cluster with older nodes, in which an update must not be repeated.
func (r *updateRequest[W]) attemptWithoutReceipt() {
	support := r.receiptSupport()
	if r.update.Attempt.Age > 0 {
		r.respond(keys.Updated{}, yr.E("update", yr.VersionMismatch,
			"it cannot be repeated, because a node was older than yr %s; read the key", support.release))
		return
	}
	r.update.Attempt, support.lastMissing = keys.Attempt{}, r.session.d.now
	r.attempt()
}

func (r *updateRequest[W]) attempt() {
	d, u := r.session.d, &r.update
	d.keyState.Update(u, func(result keys.Updated, err error) {
		switch {
		case result.NeedsRead:
			d.keyState.Read(&values.Read[W]{Tenant: u.Tenant, Session: u.Session, Keys: [][]byte{u.Key}, Reader: r})
		case u.ModeSource != keys.NamedMode && result.Refusal.NeedsOtherMode():
			r.attemptWith(nextChoice(result.Refusal, r.forNewKey))
		case yr.CodeOf(err) == yr.FrameMalformed && u.Attempt.Caller != 0: // an older home has just joined
			r.attemptWithoutReceipt()
		case yr.CodeOf(err) == yr.StoreFull: // the home's table is freeing memory
			r.retry(r.session.explainFull(err))
		default:
			r.respond(result, err)
		}
	})
}

// attemptWith repeats an update that has changed nothing, with another mode.
func (r *updateRequest[W]) attemptWith(choice modeChoice) {
	if choice.source == keys.DefaultMode && r.cannotCreate != nil {
		r.respond(keys.Updated{}, r.cannotCreate)
		return
	}
	u, now := &r.update, r.session.d.now
	if u.Attempt.Age > 0 {
		u.Attempt.Age += now.Sub(r.began)
	}
	u.Mode, u.ModeSource, r.began = choice.mode, choice.source, now
	r.attempt()
}

// retry repeats the update soon, or fails it with err if its time is over by then.
func (r *updateRequest[W]) retry(err error) {
	r.session.d.after(updateRetryDelay, func() {
		if r.Gone() {
			r.respond(keys.Updated{}, err)
		} else {
			r.attempt()
		}
	})
}

func (r *updateRequest[W]) respond(result keys.Updated, err error) {
	if result.Applied {
		r.session.d.keyState.counts.written++
	}
	r.session.keysAnswered(r.corr)
	r.answer(&wirepb.KeyAnswer{Applied: result.Applied, Number: result.Sum, Version: result.Version}, err)
}

// Answer implements values.Reader.
func (r *updateRequest[W]) Answer(list []values.Value[W]) {
	d, u, value := r.session.d, &r.update, &list[0]
	var err error
	switch {
	case value.Code == yr.ObjectNotFound:
	case value.Code != yr.OK:
		err = keys.Explain("update", u.Key, value.Code)
	case value.Object != nil:
		if v := d.objects().Value(value.Object); v.Kind == wire.Inline && len(v.Data) <= wire.MaxInlinePut {
			u.Object, u.ObjectBytes = value.Object.ID, bytes.Clone(v.Data)
		} else if v.Kind == wire.Placed && v.Place.Length <= wire.MaxInlinePut {
			u.Object = value.Object.ID
			u.ObjectBytes, err = d.opt.Store.Read(v.Place)
		}
	}
	if err != nil {
		r.respond(keys.Updated{}, err)
		return
	}
	r.retry(keys.Explain("update", u.Key, yr.DeadlineExceeded))
}

// Gone implements values.Reader.
func (r *updateRequest[W]) Gone() bool {
	return r.session.closed || !r.session.d.now.Before(r.update.Deadline)
}

// Slow implements values.Reader. The value is small, so the update's own timeout is enough.
func (r *updateRequest[W]) Slow() {}

// timeToLive responds with a duration rather than a time, because the clock of a remote client may differ.
func (s *Session[W]) timeToLive(tenant yr.Tenant, key []byte, answer func(*wirepb.KeyAnswer, error)) {
	s.d.keyState.Stat(tenant, key, func(known *keys.Stat, err error) {
		a := &wirepb.KeyAnswer{}
		if err == nil {
			a.Number = known.TimeToLive.Milliseconds()
		}
		answer(a, err)
	})
}
