package sim

// One node: a machine on which a parent keeps a real daemon running.

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"yr/agent/launch"
	"yr/daemon"
	"yr/master/pools/provider"
	"yr/pkg/certs"
	"yr/pkg/clustertime"
	"yr/pkg/config"
	"yr/pkg/durable"
	"yr/pkg/session"
	"yr/pkg/yr"
)

const (
	token   = "simulated-and-long-enough-for-tls"
	busPort = 22772
)

type node struct {
	*machine
	cluster *simulation
	name    yr.Node
	master  bool
	pooled  bool // the cloud has started it
	dir     string
	disk    disk
	skew    atomic.Int64 // of the wall clock, in nanoseconds
	boots   atomic.Int64 // counts the losses of power
	log     *logFiles    // for the next daemon
	daemons int          // how many were started

	lastExit atomic.Pointer[error] // why a daemon last exited by itself
	// afterRegistration runs in a starting daemon that the leader knows, before it reads any record. It may be nil.
	afterRegistration func()

	mu       sync.Mutex
	parent   *parent       // nil before the first start
	ended    chan struct{} // closed when the parent and its last daemon are gone
	run      *daemonRun    // the newest
	program  *program      // nil: none runs
	draining bool          // clients avoid the node
}

// daemonRun is the life of one daemon process.
type daemonRun struct {
	*process
	*daemon.Daemon
	records durable.Store // for the test, whose requests are not counted
	open    atomic.Bool
	stop    chan struct{} // asks for an orderly end
	killed  sync.Once
	restore func() // undoes what the daemon did after it was killed
}

func (n *node) address() string { return net.JoinHostPort(n.ip.String(), strconv.Itoa(busPort)) }

// start does what `yr start` does. The node that founds the cluster has no masters to join.
func (n *node) start(join []string) {
	settings := []string{
		"values.shared_memory_num=48", "values.ds_worker.spill=true",
		fmt.Sprintf("values.token=%q", token), fmt.Sprintf("values.node_id=%q", n.name),
		fmt.Sprintf("values.data_dir=%q", n.dataDir()), fmt.Sprint("values.function_proxy.grpc_listen_port=", busPort),
	}
	if e := n.cluster.chosen.edition(); e != "" {
		settings = append(settings, fmt.Sprintf("values.edition=%q", e))
	}
	for _, own := range n.cluster.settings {
		name, _, _ := strings.Cut(own, "=")
		settings = append(slices.DeleteFunc(settings, func(s string) bool { return strings.HasPrefix(s, name+"=") }), own)
	}
	c, err := config.Load(config.Sources{
		Host: config.Host{Name: string(n.name), PID: 1, IP: n.ip.String(), CPUs: 8, MemoryMB: 16384},
		File: os.DevNull, Set: settings, Getenv: func(string) string { return "" },
	})
	check(err)
	plan := &session.Plan{Master: n.master, Version: "0.6.0", Begun: time.Now()}
	plan.Settings, err = c.Settings()
	check(err)
	if n.cluster.chosen.tls {
		n.issueCertificate(c, &plan.Settings)
	}
	plan.Settings.Join = join
	plan.Settings.Resources["license"] = yr.Amount(licenses)
	if n.cluster.etcd != nil {
		plan.Settings.Data = &config.Data{Etcd: config.Etcd{Endpoints: []string{"simulated"}}, Secret: token, Timeout: time.Minute}
	}
	if n.cluster.cloud != nil {
		n.cluster.cloud.configure(n, &plan.Settings)
	}
	check(os.RemoveAll(filepath.Join(n.dir, "session")))
	plan.Dir, err = session.Create(n.dir, filepath.Join(n.dir, "session"), time.Now())
	check(err)
	plan.Dir.LogDir = n.cluster.logDir()
	check(os.MkdirAll(n.dataDir(), 0o700))
	check(plan.Write())

	n.setPower(true)
	p := &parent{
		process: n.spawn(context.Background()), plan: plan,
		segments: map[string]*os.File{}, addresses: map[string]string{}, workers: map[yr.ID]*worker{},
	}
	ended := make(chan struct{})
	n.mu.Lock()
	n.parent, n.ended = p, ended
	n.mu.Unlock()
	first := n.newDaemon(p, 0)
	go func() {
		defer close(ended)
		defer p.freeMemory()
		defer p.end()
		n.supervise(p, first)
	}()
}

// issueCertificate does what --tls does.
func (n *node) issueCertificate(c *config.Config, s *config.Settings) {
	identity, err := certs.ForNode(token, string(n.name), []string{n.ip.String()})
	check(err)
	files, err := identity.Write(n.dir + "-tls")
	check(err)
	_, err = c.UseTokenFiles(s, files)
	check(err)
}

func (n *node) dataDir() string { return filepath.Join(n.dir, fmt.Sprint("data-", n.daemons)) }

func (n *node) newDaemon(p *parent, restarts int) *daemonRun {
	plan, err := session.ReadPlan(p.plan.Dir.Plan())
	check(err)
	// A daemon whose disk has failed leaves Pebble open, which refuses the same path to this real process for good.
	previous := n.dataDir()
	n.daemons++
	check(os.Rename(previous, n.dataDir()))
	plan.Settings.DataDir = n.dataDir()
	run := &daemonRun{process: n.spawn(p.ctx), stop: make(chan struct{})}
	c := child{parent: p, daemon: run.process, restarts: restarts}
	n.log.access = func(op, path string) error { return n.disk.access(run.process, op, path) }
	run.Daemon = daemon.New(daemon.Options{Plan: plan, Host: daemon.Host{
		Parent: c, Dial: run.dial, LogFiles: n.log, DiskFault: n.log.access, DiskSpace: n.disk.space,
		// A killed daemon frees the objects of its programs, and could overwrite them through its mappings.
		ReserveFault: run.ctx.Err,
		Registry: registry{
			KV: n.cluster.registry, requests: &n.cluster.requests,
			daemon: run.process, hasMajority: func() bool { return n.cluster.hasMajority(n) },
		},
		Records: func(s durable.Store) durable.Store {
			if n.afterRegistration != nil {
				n.afterRegistration()
			}
			run.records = s
			return observedRecords{s, n.cluster}
		},
		Launcher:  func(o launch.Options) daemon.Launcher { return &launcher{child: c, node: n, options: o} },
		Provider:  func(*config.Pool) provider.Provider { return n.cluster.cloud },
		WallClock: func() time.Time { return n.cluster.calendar.now().Add(time.Duration(n.skew.Load())) },
		Uptime: func() clustertime.Uptime {
			return clustertime.Uptime{Boot: fmt.Sprint(n.name, "/", n.boots.Load()), Elapsed: time.Since(n.cluster.began)}
		},
	}})
	n.mu.Lock()
	defer n.mu.Unlock()
	n.run = run
	return run
}

// supervise does what daemon.Main and the real parent do, until the node is stopped or loses power.
func (n *node) supervise(p *parent, run *daemonRun) {
	for restarts := 1; ; restarts++ {
		err := run.Open(run.ctx)
		if err == nil {
			n.cluster.tracef("the daemon of %s is open", n.name)
			n.cluster.observe(func(*deaths) {}) // records that it was down until now
			run.open.Store(true)
			select {
			case <-run.ctx.Done():
			case <-run.Failed():
				err = run.Err()
			case <-run.stop:
				run.open.Store(false)
				run.PrepareStop()
				n.cluster.tracef("the daemon of %s has stopped: %v", n.name, run.closeWithin(30*time.Second))
				return
			}
		}
		pause := n.net.random.between(100*time.Millisecond, 500*time.Millisecond)
		if !run.ended() {
			n.cluster.tracef("the daemon of %s exits: %v", n.name, err)
			n.lastExit.Store(&err)
			pause = 3 * time.Second
		}
		n.kill(run, false)
		again := time.Now().Add(pause)
		hung := time.AfterFunc(operationTimeout, func() { n.cluster.violationf("the daemon of %s does not close", n.name) })
		_ = run.closeWithin(50 * time.Millisecond) // parts that are cut off complain
		hung.Stop()
		run.restore()
		n.cluster.tracef("the daemon of %s is gone", n.name)
		if !sleep(p.ctx, time.Until(again)) {
			return
		}
		run = n.newDaemon(p, restarts)
	}
}

func (run *daemonRun) closeWithin(timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return run.Close(ctx)
}

// kill ends a daemon as SIGKILL or a power loss does. Goroutines cannot be killed, so the daemon is cut off from
// everything and then closed, and its files and shared memory are put back as they are now.
func (n *node) kill(run *daemonRun, powerLost bool) {
	n.cluster.whileIdle(func() {
		n.cluster.observe(func(d *deaths) {
			if h := d.of(n.name); powerLost {
				h.die(h.incarnation)
			}
		})
		run.killed.Do(func() {
			p := n.current().parent
			restoreMemory, err := p.saveMemory()
			check(err)
			saved := n.dir + ".saved"
			check(os.CopyFS(saved, os.DirFS(n.dir)))
			n.log = n.log.survivors(powerLost, n.net.random)
			run.restore = func() {
				check(restoreMemory())
				check(os.RemoveAll(n.dir))
				check(os.Rename(saved, n.dir))
			}
		})
		if powerLost {
			n.setPower(false)
			n.boots.Add(1)
			n.current().parent.end()
		}
		run.open.Store(false)
		run.end()
	})
}

// nodeState is a copy of the fields that a node's lock guards.
type nodeState struct {
	parent *parent
	run    *daemonRun
	ended  chan struct{}
	usable bool // clients send it work
}

func (n *node) current() nodeState {
	n.mu.Lock()
	defer n.mu.Unlock()
	return nodeState{n.parent, n.run, n.ended, !n.draining && n.run != nil && n.run.open.Load()}
}

func (n *node) awaitOpen() {
	n.cluster.eventually(fmt.Sprint("the daemon of ", n.name, " is open"), recoveryTimeout, func() error {
		if !n.current().run.open.Load() {
			return errNoNode
		}
		return nil
	})
}

func (n *node) crashDaemon() { n.kill(n.current().run, false) }

func (n *node) powerOff() { n.kill(n.current().run, true) }

// stop does what `yr stop` does.
func (n *node) stop() {
	now := n.current()
	close(now.run.stop)
	<-now.ended
}

// restart starts a node that was stopped or has lost power.
func (n *node) restart() {
	<-n.current().ended
	n.start(n.cluster.joinAddresses(n))
}

func (n *node) setDraining(draining bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.draining = draining
}
