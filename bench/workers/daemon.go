package main

import (
	"context"
	"encoding/gob"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/agent/calls"
	"yr/agent/launch"
	"yr/agent/objects"
	"yr/agent/route"
	"yr/agent/session"
	"yr/pkg/retry"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// daemon is the measured side. It is also the router's launcher, and has the child process start each worker.
type daemon struct {
	router   *route.Router
	commands *gob.Encoder
	stop     func()
	running  sync.WaitGroup
}

// startDaemon returns when all workers run. The node has room for no further worker.
func startDaemon(s shape) *daemon {
	ctx, cancel := context.WithCancel(context.Background())
	dir := must(os.MkdirTemp("", "yr-bench-"))
	listener := must(net.Listen("unix", filepath.Join(dir, "socket")))
	memory := store.New(store.Options{Capacity: 64 << 20, Log: zerolog.Nop()})
	check(memory.Open(ctx))
	child := exec.CommandContext(ctx, must(os.Executable()))
	child.Env = append(os.Environ(), socketVariable+"="+listener.Addr().String(), "GOMAXPROCS=1")
	child.Stderr = os.Stderr
	d := &daemon{commands: gob.NewEncoder(must(child.StdinPipe()))}
	d.router = route.New(route.Options{
		Node: "bench", Resources: yr.Resources{yr.CPU: yr.Amount(float64(workerCPU * s.Workers))}, MaxWorkers: 2 * s.Workers,
		Store: memory, Launcher: d, Log: zerolog.Nop(), Sign: func(string) string { return "signed" },
		FinishedCalls: make([]byte, calls.FinishedSize), Places: make([]byte, objects.PlacesSize),
	})
	d.stop = func() {
		cancel()
		_ = child.Wait() // it was killed
		check(listener.Close())
		check(d.router.Close(ctx))
		d.running.Wait()
		d.router.Rest()
		check(memory.Close(context.Background()))
		check(os.RemoveAll(dir))
	}
	check(d.router.Open(ctx))
	check(child.Start())
	d.running.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			d.running.Go(func() { d.serve(must(session.New(conn))) })
		}
	})
	d.running.Go(func() {
		for retry.Sleep(ctx, time.Second) {
			d.router.Load() // as for each heartbeat
		}
	})
	d.send(command{Shape: s})
	for began := time.Now(); d.router.Workers() < s.Workers; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			panic("the workers have not started")
		}
	}
	return d
}

func (d *daemon) serve(c *session.Conn) {
	defer c.Close()
	_, body, page, err := c.ReadFirst()
	if err != nil {
		return // the child process has ended
	}
	version, hello, err := wire.DecodeHello(body)
	check(err)
	if s, err := d.router.Join(route.Peer{Conn: c, Version: version, PID: os.Getpid(), Page: page}, hello); err == nil {
		d.router.Leave(s, c.Serve(s))
	}
}

// send fails only when the child process has ended.
func (d *daemon) send(c command) { _ = d.commands.Encode(c) }

func (d *daemon) Start(s launch.Spec) { go d.send(command{Worker: s.Worker[:], Token: s.Token}) }

func (d *daemon) Kill(id yr.ID) {
	go func() {
		d.send(command{Worker: id[:]})
		d.router.WorkerExited(launch.Exit{Worker: id})
	}()
}

func (d *daemon) SetPaused(yr.ID, bool) bool                        { return false }
func (d *daemon) ApplyWeight(yr.ID)                                 {}
func (d *daemon) Warm(yr.Tenant, string, string, map[string]string) {}
func (d *daemon) Knows(string) error                                { return nil }
