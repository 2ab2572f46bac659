package kernel

// Without pidfds, one goroutine checks all awaited processes: at once when a child exits, and otherwise periodically.

import (
	"maps"
	"os"
	"os/signal"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// The interval grows with the number of processes, which bounds the poller's share of a core.
const (
	minPollInterval        = 100 * time.Millisecond
	pollIntervalPerProcess = 2 * time.Millisecond
)

var exits = poller{awaited: map[*Process]chan struct{}{}}

type poller struct {
	mu      sync.Mutex
	awaited map[*Process]chan struct{} // each is closed when its process has ended or its descriptor is closed
	stop    chan struct{}              // ends the goroutine, which runs while any process is awaited
}

func (e *poller) wait(p *Process) error {
	done := e.add(p) // before the first check, so that no SIGCHLD and no Close is missed
	if ended, closed := p.readState(); ended || closed {
		e.finish(p)
	}
	<-done
	if _, closed := p.readState(); closed {
		return os.ErrClosed
	}
	return nil
}

func (e *poller) add(p *Process) <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.awaited) == 0 {
		childExited := make(chan os.Signal, 1)
		signal.Notify(childExited, unix.SIGCHLD)
		e.stop = make(chan struct{})
		go e.run(childExited, e.stop)
	}
	if e.awaited[p] == nil {
		e.awaited[p] = make(chan struct{})
	}
	return e.awaited[p]
}

func (e *poller) finish(p *Process) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if done, ok := e.awaited[p]; ok {
		close(done)
		delete(e.awaited, p)
		if len(e.awaited) == 0 {
			close(e.stop)
		}
	}
}

func (e *poller) run(childExited chan os.Signal, stop <-chan struct{}) {
	defer signal.Stop(childExited)
	for {
		e.mu.Lock()
		processes := slices.Collect(maps.Keys(e.awaited))
		e.mu.Unlock()
		for _, p := range processes {
			if p.Ended() {
				e.finish(p)
			}
		}
		select {
		case <-stop:
			return
		case <-childExited:
		case <-time.After(max(minPollInterval, time.Duration(len(processes))*pollIntervalPerProcess)):
		}
	}
}
