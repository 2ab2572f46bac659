package yr

import (
	"context"
	"log/slog"
	"runtime"
	"slices"
	"time"

	"yr/pkg/code"
	"yr/pkg/retry"
	"yr/pkg/telemetry/tracectx"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
)

// Class is a class in another language. Like a [Function] it is made without asking anybody.
type Class struct {
	c        *Client
	language Language
	module   string
	symbol   string
	options  InvokeOptions
}

// Class names a class: its module, as Python imports it, and its name there.
func (c *Client) Class(module, name string) *Class {
	return c.ClassIn(Python, module, name)
}

// ClassIn names a class of any language.
func (c *Client) ClassIn(language Language, module, name string) *Class {
	return &Class{c: c, language: language, module: module, symbol: name}
}

// With returns the same class with options for its instances.
func (k *Class) With(o InvokeOptions) *Class {
	return &Class{c: k.c, language: k.language, module: k.module, symbol: k.symbol, options: o}
}

// Instance is an object of a class that lives in a process of its own, somewhere in the cluster.
// It ends with the client that made it, unless it is detached.
type Instance struct {
	c *Client
	*made
}

// Create makes an instance and returns when its constructor has. When ctx ends before, so does the instance.
func (k *Class) Create(ctx context.Context, args ...any) (*Instance, error) {
	m := k.c.fresh(k.language, qualified(k.module, k.symbol))
	i := k.c.handle(m)
	if err := k.begin(ctx, m, args); err != nil {
		return nil, core.Wrap("create "+m.name, core.CodeOf(err), err)
	}
	k.c.countWaiting(1)
	defer k.c.countWaiting(-1)
	select {
	case <-m.ready:
	case <-ctx.Done():
		_ = k.c.kill(context.WithoutCancel(ctx), m.id, false)
		return nil, core.Wrap("create "+m.name, core.Interrupted, session.Ended(ctx))
	}
	if m.err != nil {
		return nil, m.err
	}
	i.warnOfOtherBuild(k.options.Name)
	return i, nil
}

func (c *Client) handle(m *made) *Instance {
	i := &Instance{c, m}
	runtime.AddCleanup(i, c.instances.unuse, m)
	return i
}

// begin sends what makes an instance.
func (k *Class) begin(ctx context.Context, m *made, args []any) error {
	options, err := k.c.withCode(k.options).Message()
	if err == nil {
		err = k.c.locate(k.language, options)
	}
	if err != nil {
		return err
	}
	if k.options.Upgrade && !k.c.session.Welcome().GetUpgrades() {
		return core.E("options", core.VersionMismatch, "the node's version of yr cannot upgrade an instance; install a newer one")
	}
	p := packs.Get().(*pack)
	defer p.free()
	if err := p.add(k.c, k.language, args); err != nil {
		return err
	}
	os := k.c.objects
	return p.post(ctx, k.c, func(dst []byte, a arguments) ([]byte, error) {
		os.seq++
		m.id, m.deps = os.prefix.ID(os.seq), a.held
		create := &wirepb.Create{
			Number: m.number, InstanceId: m.id[:], Language: string(k.language), Symbol: &wirepb.Symbol{Module: k.module, Name: k.symbol}, Options: options,
			Span: tracectx.From(ctx).Append(nil),
			Args: a.inline, ArgsBlob: a.flags&wire.ArgsBlob != 0, Nvals: uint32(a.values), //nolint:gosec // at most MaxRefs
		}
		for at := range a.deps.Len() {
			create.Deps = append(create.Deps, a.deps[at*core.IDLen:(at+1)*core.IDLen])
		}
		m.create = wire.AppendMessage(nil, wire.Create, 0, create)
		k.c.instances.add(m)
		return append(dst, m.create...), nil
	})
}

// lookAgain is how often an instance is looked for that is being made.
const lookAgain = 20 * time.Millisecond

// Instance finds an instance by its name, in the client's namespace. The code is
// [InstanceNotFound] if nobody has it. One that is being made is waited for.
func (c *Client) Instance(ctx context.Context, name string) (*Instance, error) {
	return c.InstanceOf(ctx, "", name)
}

// InstanceOf is Instance in another namespace.
func (c *Client) InstanceOf(ctx context.Context, namespace, name string) (*Instance, error) {
	what := "instance " + name
	for {
		a, err := c.session.AskAgain(ctx, func(dst []byte, corr uint64) []byte {
			return wire.AppendMessage(dst, wire.Lookup, corr, &wirepb.Lookup{Name: name, Namespace: namespace})
		}, nil)
		if err != nil {
			return nil, core.Wrap(what, core.CodeOf(err), err)
		}
		found := &wirepb.Found{}
		if err := wire.DecodeMessage(wire.Found, a.Body, found); err != nil {
			return nil, err
		}
		id := found.GetInstanceId()
		if found.GetFound() && len(id) == core.IDLen {
			i := c.bind(Language(found.GetLanguage()), what, core.ID(id))
			i.build = found.GetBuild()
			i.warnOfOtherBuild(name)
			return i, nil
		}
		if len(id) == 0 || core.InstanceState(found.GetState()).Ended() { //nolint:gosec // a small number
			return nil, core.E(what, core.InstanceNotFound, "nobody has this name; `yr list instances` shows who is there")
		}
		if !retry.Sleep(ctx, lookAgain) {
			return nil, core.Wrap(what, core.Interrupted, session.Ended(ctx))
		}
	}
}

// InstanceWithID is the handle of an instance of which the ID is known. If there is none, its calls fail.
func (c *Client) InstanceWithID(language Language, id string) (*Instance, error) {
	parsed, err := core.ParseID(id)
	if err != nil {
		return nil, core.E("instance", core.InstanceNotFound, "%.40q is no ID; `yr list instances` shows them", id)
	}
	return c.bind(language, "instance "+id, parsed), nil
}

// bind makes the handle of an instance that runs.
func (c *Client) bind(language Language, name string, id core.ID) *Instance {
	m := c.fresh(language, name)
	m.id, m.ready, m.failsFast = id, closed, c.failsFast
	c.instances.add(m)
	c.session.Send(0, m.bind)
	return c.handle(m)
}

// ID is what lists, logs and `yr why` call the instance.
func (i *Instance) ID() string { return i.id.String() }

func (i *Instance) String() string { return i.name }

// HasOtherBuild reports whether a detached Go instance ran another executable than this program's when it was found by
// its name. It is false where that is not known, as in a worker. See [InvokeOptions].Upgrade.
func (i *Instance) HasOtherBuild() bool {
	own := slices.IndexFunc(i.c.code, func(part code.Part) bool { return part.Language == string(Go) })
	return i.language == Go && own >= 0 && len(i.build) > 0 && !slices.Contains(i.build, i.c.code[own].URI)
}

// warnOfOtherBuild warns once for each instance.
func (i *Instance) warnOfOtherBuild(name string) {
	if !i.HasOtherBuild() {
		return
	}
	if _, hasWarned := i.c.instances.otherBuilds.LoadOrStore(i.id, true); !hasWarned {
		slog.Warn("yr: instance " + name + " runs another build than this program; to give it this one, create it with Upgrade")
	}
}

// Done is closed when the instance has ended, and will not be made anew; or when the client is closed.
func (i *Instance) Done() <-chan struct{} { return i.over }

// Err says why the instance has ended, once Done is closed; nil before.
func (i *Instance) Err() error {
	if !isClosed(i.over) {
		return nil
	}
	return i.why
}

// PortableValue is the handle that other languages make of an instance in a value.
func (i *Instance) PortableValue() any {
	if i == nil { // in a zero Handle
		return nil
	}
	return map[string]any{
		"instanceKey": i.ID(), "instanceID": i.ID(), "className": i.name, "functionUrn": "", "needOrder": "true",
		"targetLanguage": string(i.language),
	}
}

// Call starts a method. Calls of one client run in the order in which they are made. For the rest see
// [Function.Call]; a method that runs goes on when ctx ends, and only its result is lost. The context of a
// method in Go ends too.
func (i *Instance) Call(ctx context.Context, method string, args ...any) *Ref {
	defer runtime.KeepAlive(i)
	return newRef(i.c, i.c.start(ctx, i.target(method), method, args, nil))
}

func (i *Instance) target(method string) target {
	return target{
		number: i.number, name: i.name + "." + method, language: i.language, instance: i.made,
		cancel: cancelMode{interrupt: i.language == Go},
	}
}

// Terminate ends the instance and returns when its process has ended, having run its shutdown hook.
func (i *Instance) Terminate(ctx context.Context) error {
	return core.Wrap("terminate "+i.name, core.Internal, i.c.kill(ctx, i.id, true))
}

// Terminate ends an instance of which only its ID is known.
func (c *Client) Terminate(ctx context.Context, id string) error {
	if len(id) != core.IDLen {
		return core.E("terminate", core.InstanceNotFound, "%.40q is no ID; `yr list instances` shows them", id)
	}
	return core.Wrap("terminate "+id, core.Internal, c.kill(ctx, core.ID([]byte(id)), true))
}

func (c *Client) kill(ctx context.Context, id core.ID, wait bool) error {
	a, err := c.session.AskAgain(ctx, func(dst []byte, corr uint64) []byte {
		return wire.AppendMessage(dst, wire.Kill, corr, &wirepb.Kill{InstanceId: id[:], Wait: wait})
	}, nil)
	if err != nil {
		return err
	}
	return session.StatusError("kill", a.Body)
}
