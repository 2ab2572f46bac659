package yr

import (
	"context"
	"errors"
	"reflect"
	"runtime"
	"sync/atomic"
	"unsafe"

	"yr/pkg/portable"
	"yr/pkg/wire"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
)

// Ref stands for an object of the cluster: what a call will return, or what [Client.Put]
// has kept. Pass it to a call, alone or inside other values; [Get] reads it.
//
// The object lives as long as somebody refers to it. A Ref that this program cannot reach any
// more refers to nothing; [Ref.Release] says so at once.
type Ref struct {
	c       *Client
	o       *object
	cleanup runtime.Cleanup
	items   atomic.Pointer[Items] // of a typed call of a generator, until Range takes them
}

// errNoRef is the error of a nil Ref, which a zero Future has.
var errNoRef = core.E("future", core.ParamInvalid, "it is zero, or comes from a zero Handle; use one that Call or Put has returned")

// newRef makes the Ref of a reference that was counted.
func newRef(c *Client, o *object) *Ref {
	r := &Ref{c: c, o: o}
	r.cleanup = runtime.AddCleanup(r, c.objects.drop, o)
	return r
}

// ObjectID is what lists, logs and `yr why` call the object.
func (r *Ref) ObjectID() core.ID {
	if r == nil {
		return core.ID{}
	}
	return r.o.id
}

func (r *Ref) String() string {
	if r == nil {
		return "<nil>"
	}
	return r.o.name
}

// Release gives the reference back now, and not at garbage collection. The Ref is not to be used any more. The node
// learns of a release within a second.
//
// A result from another node stays in memory until it is released, so that it outlives that node. An object with a
// [View] stays in memory too. Other objects are spilled to disk when shared memory is short.
func (r *Ref) Release() {
	if r == nil {
		return
	}
	r.cleanup.Stop()
	r.c.objects.drop(r.o)
	if items := r.items.Swap(nil); items != nil {
		items.Close()
	}
}

// Wait waits until the object has a value, and returns why there will be none.
func (r *Ref) Wait(ctx context.Context) error {
	if r == nil {
		return errNoRef
	}
	defer runtime.KeepAlive(r)
	if err := r.c.objects.await(ctx, r.o); err != nil {
		return err
	}
	return r.o.failure(r.c.session)
}

// Done is closed when a call has ended, well or not. To wait for a Ref that came in a value, use Wait.
func (r *Ref) Done() <-chan struct{} {
	if r == nil {
		return closed
	}
	if r.c.worker != nil && !isClosed(r.o.ready) && !r.o.isWatched.Swap(true) {
		go func() { _ = r.Wait(context.Background()) }() // the worker cannot see a wait for the channel
	}
	return r.o.ready
}

// asRef returns the reference that a value is or embeds, as a Future does, or else nil.
func asRef(value any) *Ref {
	r, ok := value.(interface{ ref() *Ref })
	if !ok || reflect.ValueOf(value).IsZero() {
		return nil
	}
	return r.ref()
}

func (r *Ref) ref() *Ref { return r }

// Get waits for an object and returns its value as a T. With any, a value from Go has its own type, and one
// from another language has the types that the package's comment lists, integers being int64.
func Get[T any](ctx context.Context, r *Ref) (T, error) {
	var v T
	err := r.read(ctx, &v)
	return v, err
}

// GetAll is Get for many; the first error ends it.
func GetAll[T any](ctx context.Context, refs ...*Ref) ([]T, error) {
	all := make([]T, len(refs))
	for i, r := range refs {
		if err := r.read(ctx, &all[i]); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// hot: once per result.
func (r *Ref) read(ctx context.Context, into any) error {
	if err := r.Wait(ctx); err != nil {
		return err
	}
	data, segment, err := r.look(ctx)
	if err == nil {
		err = r.c.reader.Serialized(data, into)
		r.endLook(segment)
	}
	runtime.KeepAlive(r) // whatever lies in it lives as long
	if err != nil {
		return core.Wrap(r.o.name, core.CodeOf(err), err)
	}
	return nil
}

// look finds the serialised value. What lies in a segment is good until endLook.
func (r *Ref) look(ctx context.Context) ([]byte, *session.Segment, error) {
	if r.o.value.Kind == wire.Inline {
		return r.o.value.Data, nil, nil
	}
	var segment *session.Segment
	v, err := r.c.objects.pin(ctx, r.o)
	if err == nil && v.Kind == wire.Placed { // an object that was computed again may have become small
		segment, err = r.c.session.Look(ctx, v.Place)
	}
	if err != nil || segment == nil {
		r.c.objects.unpin(r.o)
		if errors.Is(err, session.ErrBroken) {
			return r.look(ctx)
		}
		return v.Data, nil, err
	}
	return segment.At(v.Place), segment, nil
}

// endLook releases what look has returned. It does nothing without a segment.
func (r *Ref) endLook(segment *session.Segment) {
	if segment != nil {
		segment.Release()
		r.c.objects.unpin(r.o)
	}
}

// View returns the bytes of an object where they lie: in shared memory, if they are
// more than a few. The object is []byte, or bytes, bytearray or memoryview in Python.
func (r *Ref) View(ctx context.Context) (*View, error) {
	if err := r.Wait(ctx); err != nil {
		return nil, err
	}
	data, segment, err := r.look(ctx)
	if err == nil {
		if data, err = portable.Bytes(data); err == nil {
			return &View{bytes: data, segment: segment, r: r}, nil
		}
		r.endLook(segment)
	}
	return nil, core.Wrap(r.o.name, core.CodeOf(err), err)
}

// View is memory that others may be reading too.
type View struct {
	bytes   []byte
	segment *session.Segment
	r       *Ref // keeps the object
}

// Bytes must not be written to, nor used after Release.
func (v *View) Bytes() []byte { return v.bytes }

// Release lets go of the memory. It may be called again.
func (v *View) Release() {
	v.r.endLook(v.segment)
	v.bytes, v.segment, v.r = nil, nil, nil
}

// failure is why there is no value; nil if there is one. The receiver is that of an Exception.
func (o *object) failure(receiver *session.Session) error {
	v := &o.value
	switch {
	case o.err != nil:
		return o.err
	case v.Kind != wire.Failed:
		return nil
	case v.Serialized:
		return core.E(o.name, v.Code, "it raised an exception that only Python reads")
	case v.Code == core.UserException:
		return &Error{Op: o.name, Code: v.Code, Err: exception(string(v.Data), receiver)}
	case v.Code == core.DeadlineExceeded:
		return &Error{Op: o.name, Code: v.Code, Msg: string(v.Data), Err: context.DeadlineExceeded}
	}
	return &Error{Op: o.name, Code: v.Code, Msg: unsafe.String(unsafe.SliceData(v.Data), len(v.Data))} // it never changes
}
