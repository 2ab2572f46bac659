package guest

// What the sandbox is doing, so that its node can use its resources meanwhile, and stop it without losing anything.

import (
	"encoding/json"
	"net/http"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Activity says how much a sandbox needs its resources.
type Activity int

// The activities, from most to least.
const (
	Busy    Activity = iota // it serves a request, or computes
	Waiting                 // it has processes, which use next to no CPU
	Empty                   // a restart would go unnoticed
	Expired                 // it has had no request for its idle timeout
)

const (
	quietAfter = 200 * time.Millisecond // without a request
	maxSample  = 2 * time.Second
	stopGrace  = 5 * time.Second // the node waits twice as long for Seal
	// busyTick is the time in which a busy sandbox uses more than one tick of 10 ms.
	busyTick = 200 * time.Millisecond
	// commandsFile has the finished commands while an empty sandbox is stopped.
	commandsFile = "/.yr/commands.json"
)

func cpuTicks() (sum uint64) {
	for _, p := range otherProcesses() {
		sum += p.ticks
	}
	return sum
}

// watchActivity returns the activity once it differs from the known one.
func (g *guest) watchActivity(known Activity, idleTimeout time.Duration) Activity {
	t := g.tunnels
	for sample := quietAfter; ; sample = min(2*sample, maxSample) {
		var ticks uint64
		if t.idleTime() > 0 {
			ticks = cpuTicks()
		}
		select {
		case <-t.used:
			if known != Busy {
				return Busy
			}
			sample = quietAfter / 2
			time.Sleep(quietAfter / 4)
			continue
		case <-time.After(sample):
		}
		now := Busy
		switch idle := t.idleTime(); {
		case idle < quietAfter:
		case idleTimeout > 0 && idle >= idleTimeout:
			now = Expired
		case g.isEmpty():
			now = Empty
		case float64(cpuTicks()-ticks) <= float64(sample/busyTick):
			now = Waiting
		}
		if now != known {
			return now
		}
	}
}

func (g *guest) isEmpty() bool {
	for range g.attached.Range { // its output has not been fetched
		return false
	}
	inMemory, _ := os.ReadDir("/dev/shm")
	hasEntrypoint := g.find(&arguments{CommandID: entrypointID}) != nil // a restart would run it again
	if len(inMemory) > 0 || hasEntrypoint || g.unsaved.Load() {
		return false
	}
	return len(otherProcesses()) == 0 && resolverFiles() == g.resolver
}

// resolverFiles returns the contents of the files that each start writes anew.
func resolverFiles() string {
	hosts, _ := os.ReadFile("/etc/hosts")
	servers, _ := os.ReadFile("/etc/resolv.conf")
	return string(hosts) + string(servers)
}

// seal prepares the sandbox's end, unless it has become more active than expected. Afterward no connection opens, no
// process runs, and gVisor caches no write.
func (g *guest) seal(expected Activity, idleTimeout time.Duration) bool {
	sealed := g.tunnels.sealIf(func(idle time.Duration) bool {
		if expected == Empty {
			return idle >= quietAfter && g.isEmpty() && g.saveCommands()
		}
		return expected != Expired || idle >= idleTimeout
	})
	if sealed {
		g.askProcessesToEnd()
		stopProcesses()
	}
	return sealed
}

// askProcessesToEnd gives all processes stopGrace to write what they have buffered.
func (g *guest) askProcessesToEnd() {
	g.ending.Store(true)
	_ = unix.Kill(-1, unix.SIGTERM) // Main has checked that this is process 1 of a pid namespace
	g.children.mu.Lock()
	for _, p := range g.children.running {
		if p.terminal { // an interactive shell ignores SIGTERM
			_ = unix.Kill(p.pid, unix.SIGHUP)
		}
	}
	g.children.mu.Unlock()
	for deadline := time.Now().Add(stopGrace); len(otherProcesses()) > 0 && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
}

func stopProcesses() {
	_ = unix.Kill(-1, unix.SIGSTOP) // Main has checked that this is process 1 of a pid namespace
	if os.Getenv("YR_CONTAINER_RUNTIME") == "runsc" {
		unix.Sync()
	}
}

// freeze stops all other processes until the caller hangs up, so that a snapshot has the files of one moment.
func (g *guest) freeze(w http.ResponseWriter, r *http.Request) {
	g.children.mu.Lock()
	defer g.children.mu.Unlock()
	stopProcesses()
	_ = http.NewResponseController(w).Flush()
	<-r.Context().Done()
	_ = unix.Kill(-1, unix.SIGCONT)
}

type savedCommand struct {
	ID, Text, Status, Message string
	PID, Code                 int
	Started, Finished         time.Time
	Output                    [2][]byte
	Truncated                 [2]bool
}

// saveCommands reports whether the sandbox's next run will know the results of the commands.
func (g *guest) saveCommands() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	var saved []savedCommand
	for _, c := range g.commands {
		if !await(c.finished, 0) {
			return false
		}
		stdout, stdoutCut := c.stdout.get()
		stderr, stderrCut := c.stderr.get()
		saved = append(saved, savedCommand{
			c.id, c.text, c.status, c.message, c.pid, c.code, c.started, c.finishedAt,
			[2][]byte{[]byte(stdout), []byte(stderr)}, [2]bool{stdoutCut, stderrCut},
		})
	}
	text, err := json.Marshal(saved)
	if err == nil && len(saved) > 0 {
		err = os.WriteFile(commandsFile, text, 0o600)
	}
	if err != nil {
		_ = os.Remove(commandsFile)
		g.unsaved.Store(true)
	}
	return err == nil
}

func (g *guest) loadCommands() {
	var saved []savedCommand
	text, _ := os.ReadFile(commandsFile)
	if json.Unmarshal(text, &saved) != nil {
		return
	}
	_ = os.Remove(commandsFile)
	ended := make(chan struct{})
	close(ended)
	for _, s := range saved {
		c := &command{
			process: &process{pid: s.PID, code: s.Code, exited: ended, done: ended}, ofEarlierRun: true,
			id: s.ID, text: s.Text, status: s.Status, message: s.Message, started: s.Started, finishedAt: s.Finished, finished: ended,
		}
		for i, stream := range []*capture{&c.stdout, &c.stderr} {
			_, _ = stream.Write(s.Output[i])
			stream.truncated = s.Truncated[i]
		}
		g.commands = append(g.commands, c)
	}
}
