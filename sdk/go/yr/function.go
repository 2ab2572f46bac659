package yr

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"yr/pkg/telemetry/tracectx"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
)

// Language is that of a function or class. It says what their module and name are.
type Language string

// The languages that have an SDK.
const (
	Python Language = "python" // a module as it is imported, and a name in it
	Cpp    Language = "cpp"    // no module; the function, or the factory of a class, as YR_INVOKE has it
	Java   Language = "java"   // the full name of a class, and its static method; no name for the class itself
	Go     Language = "go"     // an import path, or none; a function or a constructor that was passed to Register
)

// qualified is what errors call a function or class.
func qualified(module, name string) string { return strings.Trim(module+"."+name, ".") }

// Function is a function in another language. It is made without asking anybody: that there is
// no such module or name shows in its calls, from Python with the code [UserCodeLoad].
type Function struct {
	c        *Client
	language Language
	module   string
	symbol   string // in the module
	name     string // of both, for errors
	options  InvokeOptions

	definition atomic.Pointer[definition] // nil: the first call asks for one
}

// Function names a function: its module, as Python imports it, and its name there. Workers look for
// modules in [Options].CodePaths.
func (c *Client) Function(module, name string) *Function {
	return c.FunctionIn(Python, module, name)
}

// FunctionIn names a function of any language.
func (c *Client) FunctionIn(language Language, module, name string) *Function {
	return &Function{c: c, language: language, module: module, symbol: name, name: qualified(module, name)}
}

// With returns the same function with options. Calls with different options run in workers of
// their own: keep the Function.
func (f *Function) With(o InvokeOptions) *Function {
	return &Function{c: f.c, language: f.language, module: f.module, symbol: f.symbol, name: f.name, options: o}
}

// Call starts the function. It returns at once, but while 32 768 calls of this client have not
// ended, or while the daemon is away, it waits. Whatever goes wrong is the error of the [Ref].
//
// The call ends with ctx: it is canceled then, also while it runs. The context of a function in Go ends first, and its
// worker is killed after [InvokeOptions].Grace. Of the arguments nothing is kept.
// If ctx has an OpenTelemetry span, the call's span is its child.
func (f *Function) Call(ctx context.Context, args ...any) *Ref {
	t, err := f.target()
	if err != nil {
		return newRef(f.c, failed(f.name, err))
	}
	return newRef(f.c, f.c.start(ctx, t, "", args, nil))
}

func (f *Function) target() (t target, err error) {
	t = target{function: f.definition.Load(), name: f.name, language: f.language}
	isGo := f.language == Go
	t.cancel = cancelMode{force: true, interrupt: isGo, recursive: isGo && f.options.Concurrency <= 1}
	if t.function == nil {
		t.function, err = f.c.functions.define(f)
	}
	if err == nil {
		t.number = t.function.number
	}
	return t, err
}

type traceKey struct{}

// WithTrace returns a context whose calls carry a trace: any text, a W3C traceparent for one. The function
// finds it with yr.log.get_trace_id(), and yr.log shows it.
func WithTrace(ctx context.Context, trace string) context.Context {
	return context.WithValue(ctx, traceKey{}, trace)
}

// target is what is called.
type target struct {
	number   uint32
	name     string
	language Language
	function *definition // nil: it is an instance
	instance *made       // nil: it is a function, whose worker can be ended without harm to others
	cancel   cancelMode
}

// cancelMode is what happens to a running call whose context ends.
type cancelMode struct {
	force     bool // a worker that runs nothing else is ended
	interrupt bool // any other worker is told
	recursive bool // the daemon cancels the calls that it has made, because an ended worker cannot
}

// appendCancel appends the CANCEL frame of a call.
func (o *object) appendCancel(dst []byte) []byte {
	return wire.AppendMessage(dst, wire.Cancel, 0, &wirepb.Cancel{
		Ids: [][]byte{o.id[:]}, Force: o.cancel.force, Interrupt: o.cancel.interrupt, Recursive: o.cancel.recursive,
	})
}

// start is the way of every call. items is where those of a generator go.
//
// hot: once per call.
func (c *Client) start(ctx context.Context, t target, method string, args []any, items *itemQueue) *object {
	o := &object{name: t.name, ready: make(chan struct{}), refs: 1, asked: true, items: items, cancel: t.cancel}
	if err := c.send(ctx, o, t, method, args); err != nil {
		return failed(o.name, core.Wrap(o.name, core.CodeOf(err), err))
	}
	if ctx.Done() != nil {
		c.objects.bindTo(ctx, o)
	}
	return o
}

func (c *Client) send(ctx context.Context, o *object, t target, method string, args []any) error {
	p := packs.Get().(*pack)
	defer p.free()
	if err := p.add(c, t.language, args); err != nil {
		return err
	}
	hasItemOptions := o.items != nil && o.items.options != ItemOptions{}
	if hasItemOptions && !c.session.Welcome().GetCallControl() {
		return core.E(o.name, core.ParamInvalid, "the node's version of yr does not support ItemOptions; upgrade it")
	}
	os := c.objects
	if err := os.enter(ctx); err != nil {
		return err
	}
	call := wire.Call{Target: t.number, Returns: 1, Method: []byte(method)}
	tail := wire.Tail{Span: tracectx.From(ctx)}
	if deadline, ok := ctx.Deadline(); ok {
		tail.Deadline = uint64(max(1, deadline.UnixMicro()))
	}
	if trace, ok := ctx.Value(traceKey{}).(string); ok {
		tail.Trace = trace
	}
	if hasItemOptions {
		tail.Window, tail.RetryItems = o.items.options.MaxAhead, o.items.options.Retry
	}
	if hasItemOptions || tail.Deadline != 0 || tail.Trace != "" || !tail.Span.IsZero() {
		call.Tail = wire.AppendTail(nil, &tail)
	}
	return p.post(ctx, c, func(dst []byte, a arguments) ([]byte, error) {
		call.Args, call.Deps, call.NVals = a.inline, a.deps, a.values
		if o.items != nil {
			a.flags |= wire.Items
		}
		o.id, o.epoch = os.callID(o), os.epoch
		call.ID = o.id
		at := len(dst)
		dst = wire.AppendCall(dst, a.flags, &call)
		if len(dst)-at > wire.MaxBody {
			return dst[:at], core.E(o.name, core.ParamInvalid, "a call with %d references is too large; put them into an object first", a.deps.Len())
		}
		o.call, o.deps, o.function = slices.Clone(dst[at:]), a.held, t.function
		if o.instance = t.instance; o.instance != nil {
			o.instance.users.Add(1)
		}
		os.held[o.id] = o
		os.calls++
		return dst, nil
	})
}

// bindTo cancels a call when a context ends.
func (os *objects) bindTo(ctx context.Context, o *object) {
	stop := context.AfterFunc(ctx, func() {
		os.mu.Lock()
		over := o.call == nil
		o.cause = session.Ended(ctx)
		os.mu.Unlock()
		if over {
			return
		}
		os.c.session.Send(0, o.appendCancel) // if the connection is broken, sayAgain cancels
	})
	os.mu.Lock()
	over := o.call == nil
	if !over {
		o.stop = stop
	}
	os.mu.Unlock()
	if over {
		stop()
	}
}
