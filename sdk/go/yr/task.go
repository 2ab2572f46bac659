package yr

// One call in a worker, from its arguments to its result.

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
)

// maxDirect is the largest result of a call with the flag wire.Direct.
const maxDirect = 100 << 20

// task is a delivered call. It belongs to its executor, except that the worker's lock guards taken.
type task struct {
	wire.Task
	w        *worker
	delivery uint64
	flags    uint8
	symbol   *wirepb.Symbol // nil for a method
	values   []wire.Value   // of the arguments that are references
	ctx      *callContext

	constructed *hosted // the instance that a constructor has made
	window      uint64  // how many items a generator may be ahead; 0: the default
	taken       uint64  // items that the caller has consumed, or one of wire.TakesAll, TakesAgain and TakesNone
}

// callContext ends when its call is canceled or late. It does not end when the function returns, because the result
// may refer to calls that were made with it.
type callContext struct {
	context.Context
	cancel   context.CancelCauseFunc
	deadline time.Time
}

func (c *callContext) Deadline() (time.Time, bool) { return c.deadline, !c.deadline.IsZero() }

func (c *callContext) Err() error { return context.Cause(c.Context) }

type clientKey struct{}

// FromContext returns the worker's client, with which a function makes calls of its own. It returns nil unless ctx is
// derived from a context that a worker has passed to a function.
func FromContext(ctx context.Context) *Client {
	c, _ := ctx.Value(clientKey{}).(*Client)
	return c
}

// hot: once per call, like the functions up to encode.
func newTask(w *worker, h wire.Header, body []byte) (*task, error) {
	frame, values, rest, err := wire.DecodeTask(slices.Clone(body))
	if err != nil {
		return nil, err
	}
	var tail wire.Tail
	if err := wire.DecodeTail(rest, &tail); err != nil {
		return nil, err
	}
	parent, ctx := tail.Span.Into(w.ctx), &callContext{}
	if tail.Trace != "" {
		parent = WithTrace(parent, tail.Trace)
	}
	ctx.Context, ctx.cancel = context.WithCancelCause(parent)
	if tail.Deadline != 0 {
		ctx.deadline = time.UnixMicro(int64(tail.Deadline)) //nolint:gosec // far below 2^63
	}
	return &task{
		Task: frame, w: w, delivery: h.Corr, flags: h.Flags, symbol: w.symbols[frame.Target], values: values, ctx: ctx,
		window: uint64(tail.Window),
	}, nil
}

func (t *task) isConstructor() bool { return t.flags&wire.Construct != 0 }

// run sends exactly one result, whatever the user's code does.
func (t *task) run() {
	hasReturned := false
	defer func() {
		if !hasReturned {
			t.w.finish(t, t.failure(panicked(recover())), true)
		}
	}()
	if deadline, ok := t.ctx.Deadline(); ok {
		expire := func() { t.ctx.cancel(context.DeadlineExceeded) }
		if left := time.Until(deadline); left > 0 {
			defer time.AfterFunc(left, expire).Stop()
		} else {
			expire()
		}
	}
	result, err := t.call()
	if err == nil && (t.isConstructor() || t.Returns == 0) {
		t.w.finish(t, nil, false)
	} else if err == nil {
		err = t.encode(result, func(v wire.Value) { t.w.finish(t, []wire.Value{v}, false) })
	}
	if err != nil {
		t.w.finish(t, t.failure(err), false)
	}
	hasReturned = true
}

func (t *task) call() (result any, err error) {
	if err := t.ctx.Err(); err != nil {
		return nil, err
	}
	r, err := t.routine()
	if err != nil {
		return nil, err
	}
	if t.isConstructor() {
		if other := t.w.assignment.GetOptions().GetCustomExtensions()[wire.CheckStateExtension]; other != "" {
			return nil, t.w.checkOthersState(r, other)
		}
	}
	arguments, err := t.arguments(r)
	if err != nil {
		return nil, err
	}
	value, err := r.call(arguments)
	switch {
	case err != nil:
		return nil, err
	case t.isConstructor():
		t.constructed, err = t.w.host(r, value)
		return nil, err
	case r.isGenerator:
		return t.generate(r, value)
	case r.result == nil:
		return nil, nil
	}
	return value.Interface(), nil
}

// routine finds what the task calls, and checks that it can be called in this way.
func (t *task) routine() (r *routine, err error) {
	if t.Target == 0 {
		r, err = t.w.hosted.Load().method(t.Method)
	} else {
		r, err = findRoutine(t.symbol.GetModule(), t.symbol.GetName())
	}
	switch wantsItems := t.flags&wire.Items != 0; {
	case err != nil:
		return nil, err
	case t.isConstructor():
		return r, r.uncallable
	case wantsItems && !r.isGenerator:
		return nil, core.E(r.name, core.ParamInvalid, "it was called as a generator; return an iter.Seq2[T, error]")
	case r.isGenerator && !wantsItems:
		return nil, core.E(r.name, core.ParamInvalid, "it is a generator; call it as one, or let it return a slice")
	case t.Returns > 1:
		return nil, core.E(r.name, core.ParamInvalid, "a Go function has one result, but the call asks for %d", t.Returns)
	}
	return r, cmp.Or(r.uncallable, r.badResult)
}

// arguments returns the context and the decoded arguments, which share no memory with the node.
func (t *task) arguments(r *routine) ([]reflect.Value, error) {
	values := make([][]byte, len(t.values))
	for i, v := range t.values {
		switch v.Kind {
		case wire.Placed:
			segment, err := t.w.c.session.Look(t.ctx, v.Place)
			for errors.Is(err, session.ErrBroken) { // a restarted daemon keeps the arguments of running tasks
				segment, err = t.w.c.session.Look(t.ctx, v.Place)
			}
			if err != nil {
				return nil, err
			}
			defer segment.Release()
			values[i] = segment.At(v.Place)
		case wire.Failed:
			return nil, (&object{name: "argument", value: v}).failure(t.w.c.session)
		default:
			values[i] = v.Data
		}
	}
	serialized := t.Args
	if last := len(values) - 1; t.flags&wire.ArgsBlob != 0 && last >= 0 {
		serialized, values = values[last], values[:last]
	}
	arguments := append(make([]reflect.Value, 0, 1+len(r.parameters)), reflect.ValueOf(new(context.Context(t.ctx))).Elem())
	for _, parameter := range r.parameters {
		arguments = append(arguments, reflect.New(parameter).Elem())
	}
	return arguments, t.w.c.reader.Arguments(serialized, values, arguments[1:])
}

// encode serializes a result or an item, and passes it to send unless that fails.
func (t *task) encode(result any, send func(wire.Value)) error {
	p, c := packs.Get().(*pack), t.w.c
	defer p.free()
	if err := p.draft.Set(c.reader.Mode, result, p.note); err != nil {
		return err
	}
	contains, err := p.contained(c.objects)
	if err != nil {
		return err
	}
	defer c.objects.keepUntilRead(p.refs)
	size := p.draft.Size()
	if size <= wire.MaxInlineResult {
		send(wire.Value{Kind: wire.Inline, Data: p.draft.Bytes, Contains: contains})
		return nil
	}
	if t.flags&wire.Direct != 0 && size > maxDirect {
		return core.E("result", core.ParamInvalid, "it has %d bytes, and that of a direct call at most 100 MiB", size)
	}
	room, err := c.place(t.w.ctx, &p.draft, true)
	if err != nil {
		return err
	}
	send(wire.Value{Kind: wire.Placed, Place: room.Place(), Contains: contains})
	room.Published()
	return nil
}

func (t *task) failure(err error) []wire.Value {
	v, text := wire.Value{Kind: wire.Failed, Code: core.CodeOf(err)}, err.Error()
	if t.ctx.Err() != nil {
		v.Code = core.CodeOf(session.Ended(t.ctx))
	} else if raised, ok := errors.AsType[*Exception](err); ok {
		v.Code, text = core.UserException, raised.text()
	}
	v.Data = []byte(strings.ToValidUTF8(text, "?"))
	return []wire.Value{v}
}

// generate sends the items of an iter.Seq2, and returns their number.
func (t *task) generate(r *routine, sequence reflect.Value) (count uint64, err error) {
	var sizes []uint64 // of the last items, up to the default window
	for item, failure := range sequence.Seq2() {
		if err := r.raised(failure); err != nil {
			return 0, err
		}
		if count == wire.MaxItems {
			return 0, core.E(r.name, core.ParamInvalid, "a generator yields at most %d items", wire.MaxItems)
		}
		err := t.encode(item.Interface(), func(v wire.Value) {
			sizes = append(sizes[max(0, len(sizes)+1-window):], uint64(len(v.Data))+v.Place.Length)
			t.sendItem(count, &v)
		})
		if err != nil {
			return 0, err
		}
		count++
		t.awaitCaller(count, sizes)
		if t.ctx.Err() != nil {
			break
		}
	}
	t.w.mu.Lock()
	defer t.w.mu.Unlock()
	if t.taken == wire.TakesNone {
		return count, nil
	}
	return count, t.ctx.Err()
}

func (t *task) sendItem(index uint64, v *wire.Value) {
	t.w.mu.Lock()
	defer t.w.mu.Unlock()
	t.w.send(t.w.results.add(v.Place, func(dst []byte) []byte { return wire.AppendItem(dst, t.delivery, t.ID, index, v) }))
	t.w.trimResults()
}

// awaitCaller waits while a generator is too far ahead. A call that is canceled or late gets wire.TakesNone.
func (t *task) awaitCaller(count uint64, sizes []uint64) {
	w := t.w
	w.mu.Lock()
	defer w.mu.Unlock()
	for t.isTooFarAhead(count-min(count, t.taken), sizes) {
		w.waiting++
		w.reportBlocked()
		w.advanced.Wait()
		w.waiting--
	}
	w.reportBlocked()
}

func (t *task) isTooFarAhead(unconsumed uint64, sizes []uint64) bool {
	if t.window > 0 {
		return unconsumed >= t.window
	}
	if unconsumed >= window {
		return true
	}
	var bytes uint64
	for _, size := range sizes[uint64(len(sizes))-unconsumed:] {
		bytes += size
	}
	return bytes >= windowBytes
}
