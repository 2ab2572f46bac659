package inprocess

// Workers that are goroutines. They speak the frames of pkg/wire/PROTOCOL.md and host one instance each.

import (
	"context"
	"io"
	"sync"

	"yr/agent/launch"
	"yr/pkg/portable"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Class constructs the instance that a worker hosts.
type Class func(*Worker) Instance

// Instance runs a method, in a goroutine of its own. A generator passes its items to yield.
// Results and items must be small enough to travel inline.
type Instance func(method string, args []any, yield func(item any)) (result any)

// Worker stands for one process.
type Worker struct {
	Node yr.Node
	Env  map[string]string
	// Context ends with the process. A method that waits must return then.
	Context context.Context
	// Exit ends the process at once, as a crash does.
	Exit context.CancelFunc

	node     *Node
	instance Instance
	methods  sync.WaitGroup

	mu   sync.Mutex // of writes to conn
	conn io.ReadWriteCloser
}

// launcher implements workers.Launcher.
type launcher struct {
	node    *Node
	name    yr.Node
	class   Class
	running sync.WaitGroup

	mu      sync.Mutex
	workers map[yr.ID]*Worker
}

func (l *launcher) Warm(yr.Tenant, string, string, map[string]string) {}
func (l *launcher) SetPaused(yr.ID, bool) bool                        { return false }
func (l *launcher) ApplyWeight(yr.ID)                                 {}
func (l *launcher) Knows(string) error                                { return nil }

func (l *launcher) Start(spec launch.Spec) {
	w := &Worker{Node: l.name, Env: spec.Env, node: l.node}
	w.Context, w.Exit = context.WithCancel(context.Background())
	l.mu.Lock()
	l.workers[spec.Worker] = w
	l.mu.Unlock()
	l.running.Go(func() {
		l.node.WorkerStarted(spec.Worker, 1, nil)
		var err error
		if w.conn, err = l.node.Connect(w.Context); err == nil {
			context.AfterFunc(w.Context, func() { _ = w.conn.Close() })
			w.send(wire.AppendHello(nil, 1, 1, &wirepb.Hello{Role: uint32(yr.RoleWorker), WorkerId: spec.Worker[:], Token: spec.Token, Language: spec.Language}))
			w.serve(l.class)
		}
		w.Exit()
		l.mu.Lock()
		delete(l.workers, spec.Worker)
		l.mu.Unlock()
		l.node.WorkerExited(launch.Exit{Worker: spec.Worker, PID: 1, Text: "exit code 1"})
		w.methods.Wait()
	})
}

func (l *launcher) Kill(id yr.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := l.workers[id]; w != nil {
		w.Exit()
	}
}

// send drops what a worker says after its exit.
func (w *Worker) send(frame []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.Context.Err() == nil {
		_, _ = w.conn.Write(frame)
	}
}

// serve reads frames until the worker is to end.
func (w *Worker) serve(class Class) {
	var unread []byte
	for chunk := make([]byte, 16<<10); ; {
		h, body, rest, err := wire.Next(unread)
		if err != nil {
			n, err := w.conn.Read(chunk)
			if err != nil {
				return
			}
			unread = append(unread, chunk[:n]...)
			continue
		}
		unread = rest
		switch h.Type {
		case wire.Shutdown, wire.Reject:
			return
		case wire.TaskType:
			if err := w.start(class, h, body); err != nil {
				w.node.t.Errorf("a worker cannot read its task: %v", err)
				return
			}
		}
	}
}

// start constructs the instance, or begins a method.
func (w *Worker) start(class Class, h wire.Header, body []byte) error {
	task, values, _, err := wire.DecodeTask(body)
	if err != nil {
		return err
	}
	if h.Flags&wire.Construct != 0 {
		w.instance = class(w)
		w.send(wire.AppendResult(nil, h.Corr, task.ID, nil))
		return nil
	}
	args, err := w.arguments(task.Args, values)
	if err != nil {
		return err
	}
	w.methods.Go(func() {
		var items uint64
		result := w.instance(string(task.Method), args, func(item any) {
			w.send(wire.AppendItem(nil, h.Corr, task.ID, items, new(w.value(item))))
			items++
		})
		w.send(wire.AppendResult(nil, h.Corr, task.ID, []wire.Value{w.value(result)}))
	})
	return nil
}

// arguments decodes those of a task, with the values of its dependencies in the places of their references.
func (w *Worker) arguments(serialized []byte, values []wire.Value) (args []any, err error) {
	resolved := make([]any, len(values))
	for i, v := range values {
		if v.Kind == wire.Placed {
			if v.Data, err = w.node.Store.Read(v.Place); err != nil {
				return nil, err
			}
		}
		if err := portable.DecodeSerialized(v.Data, &resolved[i], nil); err != nil {
			return nil, err
		}
	}
	err = portable.DecodeSerialized(serialized, &args, func(yr.ID) (next any) {
		next, resolved = resolved[0], resolved[1:]
		return next
	})
	return args, err
}

func (w *Worker) value(v any) wire.Value {
	serialized, err := portable.AppendSerialized(nil, v, nil)
	if err != nil {
		w.node.t.Errorf("a worker cannot send %#v: %v", v, err)
	}
	return wire.Value{Data: serialized}
}
