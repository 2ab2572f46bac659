package yr

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"

	"yr/pkg/portable"
	"yr/pkg/wire"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
)

const (
	// inlineArguments travel in the frame of their call; larger ones are an object.
	inlineArguments = 64 << 10
	// maxFramedArguments leaves room in a frame for the references and the rest of a call.
	maxFramedArguments = 14 << 20
	keepPack           = 64 << 10 // the largest buffer that is kept for the next call
)

// pack is what a call or a creation takes along: arguments, and the objects that they refer to.
type pack struct {
	draft  portable.Draft
	refs   []*Ref // in the arguments: those that are arguments themselves, then the others
	values int    // how many are: workers get their values
}

var packs = sync.Pool{New: func() any { return new(pack) }}

func (p *pack) free() {
	if cap(p.draft.Bytes) > keepPack || p.draft.Size() > keepPack {
		p.draft = portable.Draft{}
	}
	clear(p.refs)
	p.refs, p.values = p.refs[:0], 0
	packs.Put(p)
}

// add serialises the arguments of a call.
func (p *pack) add(c *Client, callee Language, args []any) error {
	for _, arg := range args {
		if _, isMissing := arg.(missingArgument); isMissing {
			return errNoRef
		}
		if r := asRef(arg); r != nil {
			p.refs = append(p.refs, r)
		}
	}
	p.values = len(p.refs)
	return p.draft.SetArguments(c.reader.Mode, callee == Go, args, p.note)
}

// note is told of every reference in what is serialised.
func (p *pack) note(found portable.Reference) {
	if r := asRef(found); r != nil && !slices.Contains(p.refs, r) {
		p.refs = append(p.refs, r)
	}
}

// arguments are a pack as a frame has it.
type arguments struct {
	inline []byte
	deps   wire.IDs
	values int
	flags  uint8
	held   []*object // each with a reference of the call's own
}

// post sends what add makes of the arguments, which are an object if they have many bytes. add is called
// with the locks of the session and the objects held.
func (p *pack) post(ctx context.Context, c *Client, add func(dst []byte, a arguments) ([]byte, error)) error {
	defer runtime.KeepAlive(p.refs)
	if p.draft.Size() > inlineArguments {
		_, err := c.objects.publish(ctx, p.draft.Named, nil,
			func(dst []byte, blob *object) ([]byte, error) { return p.hand(c.objects, dst, blob, add) })
		// The daemon's calls carry work that the cluster has accepted, so a full store must not fail them.
		if mayUseFrame := c.inDaemon && p.draft.Size() <= maxFramedArguments; !mayUseFrame || core.CodeOf(err) != core.StoreFull {
			return err
		}
		p.draft.Flatten()
	}
	var failure error
	err := c.session.Post(ctx, 0, func(dst []byte) []byte {
		c.objects.mu.Lock()
		defer c.objects.mu.Unlock()
		dst, failure = p.hand(c.objects, dst, nil, add)
		return dst
	})
	return cmp.Or(err, failure)
}

// hand gives add what it needs; the objects' lock is held.
func (p *pack) hand(os *objects, dst []byte, blob *object, add func(dst []byte, a arguments) ([]byte, error)) ([]byte, error) {
	a := arguments{inline: p.draft.Bytes, values: p.values}
	if len(p.refs) > 0 || blob != nil {
		a.held = make([]*object, 0, len(p.refs)+1)
	}
	for i, r := range p.refs {
		if i == p.values && blob != nil {
			a.held = append(a.held, blob)
		}
		if err := os.current(r.o); err != nil {
			return dst, err
		}
		a.held = append(a.held, r.o)
	}
	if blob != nil {
		if len(p.refs) == p.values {
			a.held = append(a.held, blob)
		}
		a.inline, a.flags = nil, wire.ArgsBlob
		a.values++
	}
	if len(a.held) > wire.MaxRefs {
		return dst, core.E("call", core.ParamInvalid, "a call takes at most %d references; put them into an object first", wire.MaxRefs)
	}
	for _, o := range a.held {
		a.deps = append(a.deps, o.id[:]...)
	}
	dst, err := add(dst, a)
	if err == nil {
		for _, o := range a.held {
			os.ref(o)
		}
	}
	return dst, err
}

// current refuses objects that went with an earlier session, and those that never were; mu is held.
func (os *objects) current(o *object) error {
	switch {
	case o.err != nil:
		return o.err
	case o.epoch != os.epoch:
		return core.E(o.name, core.ObjectNotFound, "the object went with a daemon that was restarted; make it again")
	}
	return nil
}

// known is current for whom the lock is not.
func (os *objects) known(o *object) error {
	os.mu.Lock()
	defer os.mu.Unlock()
	return os.current(o)
}

// place writes a value to shared memory. The caller publishes or drops the room. isAccepted says that the value
// belongs to work that has begun, so that a full node still takes it.
func (c *Client) place(ctx context.Context, draft *portable.Draft, isAccepted bool) (session.Room, error) {
	bufferSize := 64 << 10 // it stays in the processor's cache
	if c.session.IsRemote() {
		bufferSize = 4 << 20 // each part takes a round trip
	}
	alloc := c.session.Alloc
	if isAccepted {
		alloc = c.session.AllocResult
	}
	room, err := alloc(ctx, draft.Size())
	if err != nil {
		return room, err
	}
	if room.IsWarm() {
		draft.CopyTo(room.Bytes())
	} else if err = draft.Write(bufferSize, func(part []byte) error { return room.Fill(part) }); err != nil {
		room.Drop()
	}
	return room, err
}

// publish writes a value to shared memory and makes an object of it, with one reference. then
// adds frames behind the one that says so, in the same turn and with the lock held.
func (os *objects) publish(
	ctx context.Context, draft func(core.ID) *portable.Draft, contains wire.IDs, then func(dst []byte, o *object) ([]byte, error),
) (*object, error) {
	for {
		os.mu.Lock()
		o := os.fresh()
		os.mu.Unlock()
		room, err := os.c.place(ctx, draft(o.id), os.c.inDaemon)
		if err != nil {
			return nil, err
		}
		o.value = wire.Value{Kind: wire.Placed, Place: room.Place(), Contains: contains}
		var failure error
		err = os.c.session.Post(ctx, room.Life(), func(dst []byte) []byte {
			os.mu.Lock()
			defer os.mu.Unlock()
			dst = wire.AppendObject(dst, wire.PutType, 0, o.id, &o.value)
			os.held[o.id] = o
			if then != nil {
				dst, failure = then(dst, o)
				os.unref(o) // it is the call's now
			}
			return dst
		})
		if err != nil {
			room.Drop()
			if errors.Is(err, session.ErrBroken) {
				continue // what was placed went with the connection
			}
			return nil, err
		}
		room.Published()
		return o, failure
	}
}

// closed is the ready of objects that are.
var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()
