package data

import (
	"cmp"
	"encoding/binary"
	"time"

	"yr/agent/keys"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// keyNames answers a question that has nothing but names: delete, exist, expire,
// references.
func (s *Session[W]) keyNames(flags uint8, corr uint64, body []byte) error {
	what, argument, count, rest, err := wire.DecodeKeyAsked(body)
	if err != nil {
		return err
	}
	d := s.d
	k := &d.keyState
	names := k.names[:0]
	k.names = nil // an answer may come back here
	for range count {
		var key []byte
		if key, rest, err = wire.NextKey(rest); err != nil {
			return err
		}
		names = append(names, key)
	}
	q := &keys.Names{
		What: keys.What(what), Tenant: s.namespace(flags), Session: s.id, Keys: names,
		TTL: time.Duration(argument) * time.Second, Deadline: d.now.Add(keyTimeout(uint32(wire.KeyAskedTimeout(body)))),
	}
	if what == wire.KeyDelete || what == wire.KeyExpire {
		q.Caller = &keyCaller[W]{s, corr}
	}
	k.Names(q, func(outcomes []keys.Outcome, err error) { s.keyDone(corr, outcomes, err) })
	if what == wire.KeyExpire && argument > 0 {
		d.tickBy(d.now.Add(q.TTL))
	}
	k.names = names
	return nil
}

// keyTimeout is how long a request is tried. A change must not be sent to a primary after its caller has given up,
// because it could replace a later write.
func keyTimeout(milliseconds uint32) time.Duration {
	if milliseconds == 0 {
		return defaultKeyTimeout
	}
	return min(time.Duration(milliseconds)*time.Millisecond, defaultKeyTimeout)
}

// keyAsk answers the rare questions.
func (s *Session[W]) keyAsk(flags uint8, corr uint64, m *wirepb.KeyAsk) {
	answer := func(a *wirepb.KeyAnswer, err error) {
		a.Status = wire.StatusOf(err)
		s.queue(func(dst []byte) []byte { return wire.AppendMessage(dst, wire.KeyAnswerType, corr, a) })
	}
	switch ask := m.GetAsk().(type) {
	case *wirepb.KeyAsk_Latch:
		s.latch(ask.Latch, time.Duration(m.GetTimeoutMs())*time.Millisecond, func(err error) { answer(&wirepb.KeyAnswer{}, err) })
	case *wirepb.KeyAsk_List:
		s.listKeys(s.namespace(flags), ask.List, keyTimeout(m.GetTimeoutMs()), answer)
	case *wirepb.KeyAsk_Stat:
		s.statKeys(ask.Stat.GetKeys(), answer)
	case *wirepb.KeyAsk_Update:
		if !ask.Update.GetNodeRenews() || s.locks.pid == 0 {
			s.updateKey(flags, corr, m, answer)
			return
		}
		noteResult := s.holdLock(flags, ask.Update)
		s.updateKey(flags, corr, m, func(a *wirepb.KeyAnswer, err error) {
			noteResult(a, err)
			answer(a, err)
		})
	case *wirepb.KeyAsk_StopRenewing:
		delete(s.locks.byID, lockID{string(ask.StopRenewing.GetKey()), string(ask.StopRenewing.GetValue())})
		answer(&wirepb.KeyAnswer{}, nil)
	case *wirepb.KeyAsk_TimeToLive:
		s.timeToLive(s.namespace(flags), ask.TimeToLive, answer)
	case *wirepb.KeyAsk_AcceptLoss:
		deadline := s.d.now.Add(keyTimeout(m.GetTimeoutMs()))
		s.d.keyState.AcceptLoss(s.tenant, deadline, func(err error) { answer(&wirepb.KeyAnswer{}, err) })
	case *wirepb.KeyAsk_Invalidate:
		deadline := s.d.now.Add(max(keyTimeout(m.GetTimeoutMs()), keys.Patience))
		q := &keys.Names{What: keys.Delete, Tenant: s.tenant, Session: s.id, Keys: [][]byte{ask.Invalidate}, Deadline: deadline}
		q.Caller = &keyCaller[W]{s, corr}
		s.keysPending(corr, keyQuestion{operation: namesOperation, since: s.d.now})
		s.d.keyState.Names(q, func(_ []keys.Outcome, err error) {
			s.keysAnswered(corr)
			answer(&wirepb.KeyAnswer{}, err)
		})
	default:
		answer(&wirepb.KeyAnswer{}, yr.E("ask about keys", yr.ParamInvalid, "this node does not know the question; install the same yr version on both sides"))
	}
}

func (s *Session[W]) latch(m *wirepb.KeyLatch, patience time.Duration, answer func(error)) {
	q := &keys.Latch{
		Tenant: s.tenant, Session: s.id, ID: m.GetOwner(), Key: m.GetKey(), Exclusive: m.GetWrite(), Deadline: s.d.now.Add(patience),
	}
	if m.GetRelease() {
		s.d.keyState.Unlatch(q)
		answer(nil)
		return
	}
	s.d.keyState.Latch(q, answer)
	s.d.tickBy(q.Deadline)
}

// defaultListed is how many keys a list has that names no limit, maxListedKeys how
// many it can have.
const (
	defaultListed = 1000
	maxListedKeys = 10_000
)

func (s *Session[W]) listKeys(tenant yr.Tenant, m *wirepb.KeyList, timeout time.Duration, answer func(*wirepb.KeyAnswer, error)) {
	q := &keys.List{Tenant: tenant, Prefix: m.GetPrefix(), Limit: defaultListed, Deadline: s.d.now.Add(timeout)}
	if m.GetLimit() > 0 {
		q.Limit = int(min(m.GetLimit(), maxListedKeys))
	}
	if c := m.GetCursor(); len(c) == 8 {
		q.Cursor = binary.LittleEndian.Uint64(c)
	}
	s.d.keyState.List(q, func(list []keys.Listed, next uint64, err error) {
		a := &wirepb.KeyAnswer{Keys: make([]*wirepb.KeyStat, len(list))}
		for i, l := range list {
			a.Keys[i] = &wirepb.KeyStat{Key: l.Key, Size: l.Size, Version: l.Version}
		}
		if next != 0 {
			a.Cursor = binary.LittleEndian.AppendUint64(nil, next)
		}
		answer(a, err)
	})
}

// statKeys answers when everything is known of all keys.
func (s *Session[W]) statKeys(list [][]byte, answer func(*wirepb.KeyAnswer, error)) {
	if len(list) == 0 || len(list) > maxListedKeys {
		answer(&wirepb.KeyAnswer{}, yr.E("stat", yr.ParamInvalid, "%d keys in one request; give 1 to %d", len(list), maxListedKeys))
		return
	}
	a := &wirepb.KeyAnswer{Keys: make([]*wirepb.KeyStat, len(list))}
	var first error
	missing := 0
	waits := len(list)
	for i, key := range list {
		a.Keys[i] = &wirepb.KeyStat{Key: key}
		s.d.keyState.Stat(s.tenant, key, func(known *keys.Stat, err error) {
			if err == nil {
				s.d.fillStat(a.Keys[i], known)
			} else if missing++; first == nil || keys.Undecided(yr.CodeOf(err)) {
				first = err
			}
			if waits--; waits > 0 {
				return
			}
			if missing < len(list) && !keys.Undecided(yr.CodeOf(first)) {
				first = nil
			}
			answer(a, first)
		})
	}
}

func (d *System[W]) fillStat(m *wirepb.KeyStat, known *keys.Stat) {
	m.Size, m.Version, m.Mode, m.Consistency = known.Size, known.Version, uint32(known.Mode), uint32(known.Consistency)
	m.Sealed, m.References, m.Home = known.Sealed, uint32(known.References), string(known.Home) //nolint:gosec // a count of sessions
	if !known.Expires.IsZero() {
		m.ExpiresMs = known.Expires.UnixMilli()
	}
	if !known.Object.IsZero() {
		d.lockRouter()
		m.Keeper = string(cmp.Or(d.opt.Router.Home(known.Object), d.keyState.NodeOf(known.Object)))
		m.SecondHolder = string(d.keyState.NodeOf(known.Second))
	}
}
