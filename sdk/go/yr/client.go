// Package yr lets a Go program use a yr cluster: it calls functions written in Go,
// Python, C++ or Java, makes and calls instances of their classes, shares objects, and keeps
// keys, streams and records.
//
//	client, err := yr.Open(ctx, yr.Options{Edition: "0.6", CodePaths: []string{"/srv/shop"}})
//	if err != nil { ... }
//	defer client.Close()
//
//	total := client.Function("shop.prices", "total")
//	sum, err := yr.Get[int](ctx, total.Call(ctx, []int{3, 4}))
//
// Call does not wait for the function: it returns a [Ref], which stands for what the
// function will return. Start as many calls as you like before you read the first
// one, and pass a Ref to another call instead of its value: the value then goes from
// worker to worker and never comes here.
//
// # Functions in Go
//
// A program passes its own functions to [Register] and its logic to [Main]. Its executable is then also the worker, and
// [Func1], [Create1] and [Method1] make calls whose types the compiler checks.
//
// # Values
//
// nil, bool, numbers, string, []byte, time.Time, slices, maps and structs arrive in
// Python as None, bool, int and float, str, bytes, datetime, list and dict, and come back
// as the type that [Get] is asked for. A field is called what its tag yr or json says.
// What a function returns as something else, an object of a class for one, is an error with
// the code [Deserialization].
//
// From Go to Go a value arrives equal, or the call fails; see [RegisterType] and [RegisterCodec]. The tag `yr:"-"` leaves
// a field out. Other languages get nil slices and maps as empty ones, as Go does before edition 0.6. A value must fit its
// type: 300 does not fit a uint8, nor text an int. A contiguous NumPy array of numbers is read as a slice. A parameter of
// the type [Future] gets the reference itself, and not its value.
//
// # Errors
//
// Every error has a public code, which errors.Is finds: errors.Is(err, yr.ResourceConfigError).
// What a function raised is an [Exception]. errors.Is also finds an error that a Go function has returned or
// wrapped; see [RegisterError]. It compares texts only before edition 0.6.
//
// # Contexts
//
// A call ends with the context that it was made with: it is cancelled then, also while it runs,
// and a deadline is the call's own. Other methods stop waiting.
//
// All types may be used by many goroutines at once. A client outlives a crash of its node's
// daemon: calls wait until it is back, and lose nothing. On a machine without a node, the connection may be broken
// for 15 s without a loss. A function that waits for its own calls lends them its CPU.
package yr

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"yr/pkg/code"
	"yr/pkg/portable"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/sdk/go/records"
	"yr/sdk/go/session"
)

// Options say which cluster to use, and how the functions run that this program calls. The zero
// value is the cluster of this machine that was started last.
type Options struct {
	// Address, [https://]HOST:PORT, is any port of a daemon that speaks HTTP.
	Address string
	// Socket is the path of the daemon's Unix socket; it wins over Address.
	Socket string
	// Token of the cluster or of a tenant. A node of this machine needs none. Empty: $YR_TOKEN, else that of the login.
	Token string
	// Remote connects through the network, also to a node of this machine.
	Remote bool
	// TLS is used for the network, with a client's certificate for example. Nil: TLS is used for an https:// address.
	TLS *tls.Config
	// Tenant is whose instances, keys and records are meant. Empty: the default one.
	Tenant string
	// Namespace of named instances. Empty: the default one.
	Namespace string

	// CodePaths are the directories where workers look for modules, in this order. Their code
	// is uploaded. A relative path starts at this program's working directory.
	CodePaths []string
	// Program is the executable of Go workers, such as a Linux build for a driver on macOS. Empty: this program's own,
	// if it has registered functions.
	Program string
	// Package, ds://NAME, is code that the cluster keeps and unpacks for the workers.
	Package string
	// Python is the path of the interpreter of workers. Empty: the node's.
	Python string
	// Env is the environment of workers, beside the node's own.
	Env map[string]string
	// IdleTime is how long an idle worker stays for the next call. 0: 2 s.
	IdleTime time.Duration
	// MaxWorkers that this program has for calls of functions. 0: no limit but the cluster's.
	MaxWorkers int
	// Priority of this program in a full cluster, from -10 to 10. Each step doubles its share.
	Priority int
	// FailIfUnreachable is for a program that replaces lost instances itself. The calls of this node to an instance
	// that the program has found by its ID or name then fail when its node is unreachable, instead of waiting.
	FailIfUnreachable bool

	// Node is another way to a daemon than its socket; it wins over Address and Socket.
	Node session.Node

	// Edition, such as "0.6", chooses the defaults of this program and of its workers. Empty: $YR_EDITION, else the
	// oldest edition. With Node the variable is ignored, because the daemon's own clients must not depend on it.
	Edition string
}

// Client is one session with a node's daemon. What it made ends with it: objects,
// calls, and instances that are not detached.
type Client struct {
	session *session.Session
	data    *datasystem.Client
	records *records.Client
	objects *objects
	reader  portable.Reader
	worker  *worker // nil in a driver
	own     ownCode

	jobWaits *jobWaits // nil unless this is the program of a submitted job

	failsFast bool        // Options.FailIfUnreachable
	inDaemon  bool        // Options.Node is set, so its values are arguments of work that the cluster has accepted
	code      []code.Part // the uploads of a program

	numbers   numbers
	functions functions
	instances instances
	groups    groups
}

// absolutePaths resolves the relative paths that exist here, because workers have another working directory.
func absolutePaths(paths []string) []string {
	paths = slices.Clone(paths)
	for i, path := range paths {
		if absolute, err := filepath.Abs(path); err == nil {
			if _, err := os.Stat(absolute); err == nil {
				paths[i] = absolute
			}
		}
	}
	return paths
}

// Open opens a session. ctx bounds the opening only.
func Open(ctx context.Context, o Options) (*Client, error) {
	exitIfStrayWorker()
	hello := session.Hello(core.RoleDriver, o.Tenant, o.Token)
	hello.Namespace, hello.CodePaths, hello.EnvVars = o.Namespace, absolutePaths(o.CodePaths), o.Env
	hello.RecycleMs, hello.MaxWorkers, hello.Priority = o.IdleTime.Milliseconds(), int64(o.MaxWorkers), int64(o.Priority)
	if o.Python != "" {
		hello.Language, hello.Interpreter = string(Python), o.Python
	}
	if o.Package != "" {
		env, _ := json.Marshal(map[string]string{"working_dir": o.Package})
		hello.RuntimeEnv = string(env)
	}
	err := nameProgram(hello, o.Program)
	if err != nil {
		return nil, err
	}
	hello.Edition = o.Edition
	node := o.Node
	if node == nil {
		hello.RunsIn = jobWorker()
		if err := session.ChooseEdition(hello, o.Edition); err != nil {
			return nil, err
		}
		target := session.Target{Address: o.Address, Socket: o.Socket, Remote: o.Remote, TLS: o.TLS}
		target.MayStart = mainCalled.Load() // Released programs expect an error.
		if node, err = session.Find(ctx, target, hello); err != nil {
			return nil, err
		}
	}
	c := newClient(session.Options{Node: node, Hello: hello, CopiesFiles: o.Node != nil})
	c.inDaemon = o.Node != nil
	if hello.GetRunsIn() != "" {
		c.jobWaits = &jobWaits{session: c.session}
		c.session.Joined(c.jobWaits.joined)
	}
	c.failsFast, c.own.program = o.FailIfUnreachable, hello.GetEnvVars()[programVariable]
	if o.Node == nil {
		c.useProgramValues()
	}
	if err := c.session.Open(ctx); err != nil {
		return nil, err
	}
	if o.Node == nil { // The daemon's own clients name paths of the nodes.
		if err := c.uploadCode(ctx, hello.GetCodePaths(), c.own.program); err != nil {
			_ = c.Close()
			return nil, err
		}
	}
	return c, nil
}

// newClient makes the client of a driver or a worker. Its session is not open yet.
func newClient(o session.Options) *Client {
	s := session.New(o)
	c := &Client{session: s, data: datasystem.Over(s), records: records.Over(s)}
	c.reader = portable.Reader{Refer: func(id core.ID) any { return c.objects.adopt(id) }, Owner: c}
	c.objects = newObjects(c)
	c.functions = functions{c: c, defined: make(map[string]weakDefinition)}
	c.instances = instances{c: c, known: make(map[core.ID][]*made), waiting: make(map[core.ID][]*made)}
	c.groups = groups{c: c, all: make(map[string]*wirepb.ResourceGroup)}
	s.Handle(wire.Instance, c.instances.event)
	s.Joined(c.functions.joined)
	s.Joined(c.groups.joined)
	s.Joined(c.instances.joined)
	s.Joined(c.objects.joined) // last: calls name functions and instances
	s.Lost(func(cause error) {
		c.objects.end(cause)
		c.instances.joined(false)
	})
	return c
}

// farewell bounds how long Close waits for instances to end.
const farewell = 10 * time.Second

// Close ends the session and everything that it made. It returns when the instances have
// ended, or after 10 s. It may be called again.
func (c *Client) Close() error {
	if c.worker != nil {
		return core.E("close", core.ParamInvalid, "the client of a worker ends with its process; leave it open")
	}
	ctx, cancel := context.WithTimeout(context.Background(), farewell)
	defer cancel()
	a, err := c.session.Ask(ctx, 0, func(dst []byte, corr uint64) []byte { return wire.AppendEmpty(dst, wire.Goodbye, corr) }, nil)
	c.session.Close()
	end := core.E("yr", core.Finalized, "the client is closed")
	c.objects.end(end)
	c.instances.end(end)
	switch {
	case errors.Is(err, session.ErrClosed), errors.Is(err, session.ErrBroken):
		return nil
	case err != nil:
		return err
	}
	return session.StatusError("close", a.Body)
}

// Data is the cluster's data system: keys and streams. It ends with the client.
func (c *Client) Data() *datasystem.Client { return c.data }

// Records are small values that survive everything but the loss of the cluster's disks.
func (c *Client) Records() *records.Client { return c.records }

// Job is what lists and logs call everything that this client does.
func (c *Client) Job() string { return c.session.Welcome().GetJob() }

// Session is the client's session, for the other packages of this SDK. It ends with the client.
func (c *Client) Session() *session.Session { return c.session }
