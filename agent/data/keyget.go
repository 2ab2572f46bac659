package data

import (
	"time"

	"yr/agent/keys"
	"yr/agent/session"
	"yr/agent/values"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// keyResponse is the response to a KEY_GET. It implements values.Reader.
type keyResponse[W any] struct {
	values.Read[W]
	s     *Session[W]
	corr  uint64
	parts []wire.KeyPart // the requested range of each value; nil for whole values
}

// keyFrameBytes is the target size of one KEY_VALUES frame. It is large enough to trigger a write, so the client reads one frame while the
// next is built.
const keyFrameBytes = session.WriteAt

// keyGet reads keys.
//
// hot: every read of keys.
func (s *Session[W]) keyGet(flags uint8, corr uint64, body []byte) error {
	d := s.d
	k := &d.keyState
	timeout, count, rest, err := wire.DecodeKeyGet(body)
	if err != nil {
		return err
	}
	a := &keyResponse[W]{s: s, corr: corr}
	a.Tenant, a.Session, a.Keys, a.Reader = s.namespace(flags), s.id, k.names[:0], a
	k.names = nil // the response may reenter this function
	for range count {
		var key []byte
		if key, rest, err = wire.NextKey(rest); err != nil {
			return err
		}
		a.Keys = append(a.Keys, key)
		if flags&wire.KeyParts == 0 {
			continue
		}
		var p wire.KeyPart
		if p, rest, err = wire.NextKeyPart(rest); err != nil {
			return err
		}
		a.parts = append(a.parts, p)
	}
	if timeout > 0 {
		a.Deadline = d.now.Add(time.Duration(timeout) * time.Millisecond)
	}
	if k.Read(&a.Read) {
		k.names = a.Keys
	}
	if timeout > 0 {
		d.tickBy(a.Deadline)
	}
	return nil
}

// Gone implements values.Reader.
func (a *keyResponse[W]) Gone() bool { return a.s.closed || a.s.givenUp[a.corr] }

// keepAliveInterval is how often a session is notified that a slow read is still in progress.
const keepAliveInterval = 2 * time.Second

// Slow implements values.Reader. It sends empty response frames as keep-alives.
func (a *keyResponse[W]) Slow() {
	a.s.d.after(keepAliveInterval, func() {
		if a.Gone() || !a.InProgress(a.s.d.now) {
			return
		}
		a.s.queue(func(dst []byte) []byte {
			return wire.EndKeys(wire.AppendKeyValues(dst, wire.KeyMore, a.corr, &wire.KeyHead{}))
		})
		a.Slow()
	})
}

// Answer sends the values, in as many frames as it takes.
//
// hot: every read of keys.
func (a *keyResponse[W]) Answer(list []values.Value[W]) {
	a.s.keysRead(a.corr, list)
	h := wire.KeyHead{}
	if i := failureOf(list); i >= 0 {
		err := a.explain(i, list[i].Code)
		h.Code, h.Text = yr.CodeOf(err), []byte(err.Error())
	}
	for from := 0; ; {
		to, size := from, 0
		for ; to < len(list) && size < keyFrameBytes; to++ {
			size += len(list[to].Small) + 64
		}
		flags := uint8(0)
		if to < len(list) {
			flags = wire.KeyMore
		}
		h.N = to - from
		a.s.queue(func(dst []byte) []byte {
			dst, at := wire.AppendKeyValues(dst, flags, a.corr, &h)
			for i := from; i < to; i++ {
				if small := &list[i]; small.Code == yr.OK && small.Object == nil && a.parts == nil {
					dst = wire.AppendKeyValue(dst, yr.ID{}, &wire.Value{Data: small.Small})
					continue
				}
				id, v := a.value(i, &list[i])
				dst = wire.AppendKeyValue(dst, id, &v)
			}
			return wire.EndKeys(dst, at)
		})
		from = to
		if from == len(list) {
			return
		}
	}
}

// failsRead reports whether the code of one key fails the whole read, whose caller would take the key for absent.
func failsRead(code yr.Code) bool { return keys.Undecided(code) || code == yr.StoreFull }

func (a *keyResponse[W]) explain(i int, code yr.Code) error {
	if code == yr.StoreFull && len(a.Keys) > 1 {
		return yr.E("get", code, "the values of these %d keys do not fit into shared memory together; read fewer at a time", len(a.Keys))
	}
	return keys.Explain("get", a.Keys[i], code)
}

// failureOf returns the index of the value whose error fails the whole read, or -1.
func failureOf[W any](list []values.Value[W]) int {
	anyFound := len(list) == 0
	for i := range list {
		if failsRead(list[i].Code) {
			return i
		}
		anyFound = anyFound || list[i].Code == yr.OK
	}
	if anyFound {
		return -1
	}
	return 0
}

// value returns the wire form of the i-th value. For a value in shared memory, it also gives the session a reference to the object.
//
// hot: every key that is read.
func (a *keyResponse[W]) value(i int, from *values.Value[W]) (id yr.ID, v wire.Value) {
	switch {
	case failsRead(from.Code): // released SDKs show only this text
		return id, wire.Value{Kind: wire.Failed, Code: from.Code, Data: []byte(a.explain(i, from.Code).Error())}
	case from.Code != yr.OK:
		return id, wire.Value{Kind: wire.Failed, Code: from.Code}
	case from.Object == nil:
		v = wire.Value{Data: from.Small}
	default:
		v = a.s.d.objects().Value(from.Object)
	}
	if a.parts != nil && !slicePart(&v, a.parts[i]) {
		return id, wire.Value{Kind: wire.Failed, Code: yr.OutOfRange, Data: []byte("the value ends before that offset")}
	}
	if v.Kind != wire.Placed {
		return id, v
	}
	if err := a.s.holder.Retain(from.Object.ID); err != nil {
		return id, wire.Value{Kind: wire.Failed, Code: yr.CodeOf(err), Data: []byte(err.Error())}
	}
	a.s.d.objects().TrackCopy(from.Object, a.Tenant, a.Keys[i])
	return from.Object.ID, v
}

// slicePart narrows a value to a range. It returns false if the range starts beyond the value.
func slicePart(v *wire.Value, p wire.KeyPart) bool {
	size := uint64(len(v.Data))
	if v.Kind == wire.Placed {
		size = v.Place.Length
	}
	if p.Offset >= size {
		return false
	}
	length := size - p.Offset
	if p.Size > 0 {
		length = min(length, p.Size)
	}
	if v.Kind == wire.Placed {
		v.Place.Offset, v.Place.Length = v.Place.Offset+p.Offset, length
	} else {
		v.Data = v.Data[p.Offset : p.Offset+length]
	}
	return true
}
