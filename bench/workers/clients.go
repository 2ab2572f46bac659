package main

// The child process: workers and programs that only speak the protocol.

import (
	"bytes"
	"encoding/gob"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const (
	socketVariable = "YR_BENCH_SOCKET"
	workerCPU      = 500
	// answerRate is how many times in a second all workers together send results.
	answerRate = 3000
)

// phase is a step of a measurement. From the first on, the programs have twice as many calls as the workers can run.
type phase int

const (
	callsWait phase = iota + 1 // no call ends
	callsEnd                   // the calls take as long as answerRate requires
)

// command is a message to the child process. It starts the programs, begins a phase, or starts or kills a worker.
type command struct {
	Shape  shape
	Phase  phase
	Worker []byte
	Token  string // empty if the worker is to be killed
}

type clients struct {
	shape
	socket   string
	started  chan struct{} // is closed when all workers have started, and the programs may queue calls
	released chan struct{} // is closed when the calls stop waiting
}

func runClients(socket string) {
	c := &clients{socket: socket, started: make(chan struct{}), released: make(chan struct{})}
	workers := map[yr.ID]net.Conn{}
	for commands := gob.NewDecoder(os.Stdin); ; {
		var next command
		switch err := commands.Decode(&next); {
		case err != nil:
			return
		case next.Shape.Workers > 0:
			c.shape = next.Shape
			for range c.Programs {
				go c.runProgram()
			}
		case next.Phase == callsWait:
			close(c.started)
		case next.Phase == callsEnd:
			close(c.released)
		case next.Token != "":
			conn, _ := c.connect(&wirepb.Hello{Role: uint32(yr.RoleWorker), WorkerId: next.Worker, Token: next.Token})
			workers[yr.ID(next.Worker)] = conn
			go c.runWorker(conn)
		case workers[yr.ID(next.Worker)] != nil:
			_ = workers[yr.ID(next.Worker)].Close()
		}
	}
}

func (c *clients) connect(hello *wirepb.Hello) (net.Conn, yr.Prefix) {
	conn, prefix := must(net.Dial("unix", c.socket)), yr.NewID().Prefix()
	hello.Prefix, hello.Language = prefix.String(), "bench"
	must(conn.Write(wire.AppendHello(nil, 1, 1, hello)))
	return conn, prefix
}

// respond passes each frame to handle, and writes the responses to one read together.
func respond(conn net.Conn, bufferSize int, handle func(out []byte, h wire.Header, body []byte) []byte) {
	var in, out []byte
	for {
		in = slices.Grow(in, bufferSize)
		n, err := conn.Read(in[len(in):cap(in)])
		if err != nil {
			return
		}
		unread := in[:len(in)+n]
		for h, body, rest, err := wire.Next(unread); err == nil; h, body, rest, err = wire.Next(unread) {
			out, unread = handle(out, h, body), rest
		}
		if len(out) > 0 {
			_, _ = conn.Write(out) // the next read fails too
		}
		in, out = append(in[:0], unread...), out[:0]
	}
}

// runWorker answers each call with its arguments. The calls of a batch take their time together.
func (c *clients) runWorker(conn net.Conn) {
	var last uint64
	recalled, answered := false, uint32(0)
	respond(conn, 8<<10, func(out []byte, h wire.Header, body []byte) []byte {
		switch {
		case h.Type == wire.Recall:
			recalled = true
			return wire.AppendU64(out, wire.Yield, last, int(wire.YieldRecalled))
		case h.Type == wire.Yielded:
			recalled = false
		case h.Type == wire.TaskType && !recalled:
			task, _, _, err := wire.DecodeTask(body)
			check(err)
			if len(out) == 0 {
				answered = 0
			}
			if h.Flags&wire.Construct == 0 && answered%c.Batch == 0 {
				if len(out) > 0 {
					_, _ = conn.Write(out) // the next read fails too
					out = out[:0]
				}
				<-c.released
				mean := time.Duration(c.Workers) * time.Second / answerRate
				time.Sleep(mean/4 + rand.N(3*mean/2)) //nolint:gosec // no secret
			}
			last, answered = h.Corr, answered+1
			return wire.AppendResult(out, h.Corr, task.ID, []wire.Value{{Data: task.Args}})
		}
		return out
	})
}

// runProgram checks and releases each result, and replaces its call by another one.
func (c *clients) runProgram() {
	conn, prefix := c.connect(&wirepb.Hello{Role: uint32(yr.RoleDriver), RecycleMs: 60_000})
	share := uint32(c.Workers / c.Programs) //nolint:gosec // small
	targets := map[yr.ID]uint32{}           // of the unfinished calls
	sequence := uint64(share) + 1           // the instances have the first IDs
	call := func(out []byte, target uint32) []byte {
		sequence++
		id := prefix.ID(sequence)
		if !c.Instances {
			target = 1
		}
		targets[id] = target
		return wire.AppendCall(out, 0, &wire.Call{ID: id, Target: target, Returns: 1, Args: id[:]})
	}
	callAll := func(out []byte) []byte {
		for i := range share * c.Batch {
			out = call(out, i/c.Batch+1)
		}
		return out
	}
	respond(conn, 64<<10, func(out []byte, h wire.Header, body []byte) []byte {
		switch h.Type {
		case wire.Reject:
			panic("a program was rejected: " + string(body))
		case wire.Welcome:
			must(conn.Write(callAll(c.define(prefix, share))))
			<-c.started
			return callAll(out)
		case wire.ResultType:
			id, values, _, err := wire.DecodeResult(body, nil)
			check(err)
			if !bytes.Equal(values[0].Data, id[:]) {
				panic("a call has a wrong result: " + string(values[0].Data))
			}
			out = call(wire.AppendIDs(out, wire.Release, 0, []yr.ID{id}), targets[id])
			delete(targets, id)
		}
		return out
	})
}

// define returns the frames that create a program's instances, or define its function.
func (c *clients) define(prefix yr.Prefix, instances uint32) (out []byte) {
	code, options := []byte("code"), &wirepb.Options{Cpu: workerCPU, Concurrency: c.Batch, ScheduleTimeoutMs: -1}
	if !c.Instances {
		return wire.AppendMessage(nil, wire.Define, 0, &wirepb.Function{Number: 1, CodeId: code, Code: code, Options: options})
	}
	for number := uint32(1); number <= instances; number++ {
		id := prefix.ID(uint64(number))
		create := &wirepb.Create{Number: number, InstanceId: id[:], CodeId: code, Code: code, Options: options}
		out = wire.AppendMessage(out, wire.Create, 0, create)
	}
	return out
}
