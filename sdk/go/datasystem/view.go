package datasystem

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/sdk/go/session"
)

// View is what a key was bound to when it was read. Later writes do not change it.
type View struct {
	// Err says why there is no value; [ErrNotFound] is its cause if the key has none.
	Err error

	bytes []byte
	held  *held // nil: the bytes are this process's own
	owner *views
}

// Bytes is the value: memory that others may be reading too. It must not be written
// to, nor used after Release.
func (v *View) Bytes() []byte { return v.bytes }

// Release lets go of the value. It may be called again.
func (v *View) Release() {
	if h := v.held; h != nil {
		v.held, v.bytes = nil, nil
		v.owner.release(h)
	}
}

// Views are the values of several keys, in the order in which they were asked for.
type Views []View

// Release lets go of all of them.
func (vs Views) Release() {
	for i := range vs {
		vs[i].Release()
	}
}

// views are the values in shared memory that this process looks at. The session
// has a reference to the object of each, as often as it was read.
type views struct {
	c    *Client
	mu   sync.Mutex
	held map[yr.ID]*held
}

// held is one object that is looked at.
type held struct {
	id      yr.ID
	place   yr.Place // all of it; zero if only a part was asked for
	segment *session.Segment
	count   int  // views.mu guards it
	known   bool // the daemon counts these references too
}

func newViews(c *Client) *views { return &views{c: c, held: make(map[yr.ID]*held)} }

// of makes a view of a value that an answer holds, or of the part of it that was
// asked for. Inline bytes stay where they are.
func (vs *views) of(ctx context.Context, id yr.ID, value *wire.Value, part bool) View {
	switch value.Kind {
	case wire.Inline:
		return View{bytes: value.Data}
	case wire.Placed:
		if vs.c.session.IsRemote() {
			return vs.copyOf(ctx, id, value.Place)
		}
		h, err := vs.hold(ctx, id, value.Place, part)
		if err != nil {
			return View{Err: err}
		}
		return View{bytes: h.segment.At(value.Place), held: h, owner: vs}
	case wire.Failed:
		return View{Err: keyError(value.Code, string(bytes.ToValidUTF8(value.Data, []byte("?"))))}
	}
	return View{Err: yr.E("datasystem", yr.FrameMalformed, "a value of kind %d", value.Kind)}
}

// copyOf reads a value from a node on another machine, which need not keep it afterwards.
func (vs *views) copyOf(ctx context.Context, id yr.ID, p yr.Place) View {
	defer vs.giveBack(id)
	segment, err := vs.c.session.Look(ctx, p)
	if err != nil {
		return View{Err: err}
	}
	defer segment.Release()
	return View{bytes: segment.At(p)}
}

func (vs *views) hold(ctx context.Context, id yr.ID, p yr.Place, part bool) (*held, error) {
	vs.mu.Lock()
	if h := vs.held[id]; h != nil && h.known {
		h.count++
		vs.mu.Unlock()
		return h, nil
	}
	vs.mu.Unlock()
	segment, err := vs.c.session.Look(ctx, p)
	if err != nil {
		vs.giveBack(id)
		return nil, err
	}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if h := vs.held[id]; h != nil && h.known { // somebody else was quicker
		segment.Release()
		h.count++
		return h, nil
	}
	h := &held{id: id, segment: segment, count: 1, known: true}
	if !part {
		h.place = p
	}
	vs.held[id] = h
	return h, nil
}

func (vs *views) release(h *held) {
	vs.mu.Lock()
	h.count--
	known, last := h.known, h.count == 0
	if last && vs.held[h.id] == h {
		delete(vs.held, h.id)
	}
	vs.mu.Unlock()
	if known {
		vs.giveBack(h.id)
	}
	if last {
		h.segment.Release()
	}
}

func (vs *views) giveBack(id yr.ID) {
	vs.c.session.SendSoon(0, func(dst []byte) []byte { return wire.AppendIDs(dst, wire.Release, 0, []yr.ID{id}) })
}

// joined tells a restarted daemon what this process looks at. Another session has
// no references: what is looked at stays mapped, and nobody promises that it stays
// as it is.
func (vs *views) joined(resumed bool) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for id, h := range vs.held {
		if !resumed {
			h.known = false
			delete(vs.held, id)
			continue
		}
		references := slices.Repeat([]yr.ID{id}, h.count)
		vs.c.session.Send(0, func(dst []byte) []byte {
			if h.place != (yr.Place{}) {
				v := wire.Value{Kind: wire.Placed, Place: h.place}
				dst, references = wire.AppendObject(dst, wire.PutType, wire.Announce, id, &v), references[1:]
			}
			return wire.AppendIDs(dst, wire.Retain, 0, references)
		})
	}
}
