package pool

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/ownership"
)

// Worker is a process that this daemon holds, on any node. It is let go by Stop or Release.
type Worker struct {
	*yr.Instance
	// Client calls it, and nothing else: one that is flooded delays no other.
	Client *yr.Client
	Record Record

	ws      *Workers
	term    durable.Revision
	link    *link
	users   atomic.Int32 // of Client
	noticed chan struct{}
	held    // guarded by ws.mu
}

// link is what this daemon holds on one node. It tells the keeper of them at least once a second.
type link struct {
	address string
	workers map[string]*Worker
	again   context.CancelFunc // has it say at once what has changed
}

func (ws *Workers) hold(r Record, term durable.Revision) (_ *Worker, err error) {
	w := &Worker{Record: r, ws: ws, term: term, noticed: make(chan struct{}, 1)}
	if w.Client, err = yr.Open(ws.life, yr.Options{Node: ws.opt.Agent, Tenant: string(r.Tenant)}); err != nil {
		return nil, err
	}
	w.users.Store(1)
	if w.Instance, err = w.Client.InstanceWithID(r.Language, r.ID); err != nil {
		w.Unuse()
		return nil, err
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w.link = ws.links[r.Address]; w.link == nil {
		l := &link{address: r.Address, workers: map[string]*Worker{}, again: func() {}}
		if w.link, ws.links[r.Address] = l, l; ws.life.Err() == nil {
			ws.working.Go(func() { ws.keepInTouch(l) })
		}
	}
	w.link.workers[r.ID] = w
	w.link.again()
	return w, nil
}

func (ws *Workers) holds(r *Record) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	l := ws.links[r.Address]
	return l != nil && l.workers[r.ID] != nil
}

func (ws *Workers) keepInTouch(l *link) {
	for ws.life.Err() == nil {
		ws.mu.Lock()
		if len(l.workers) == 0 {
			delete(ws.links, l.address)
			ws.mu.Unlock()
			return
		}
		ws.synced++
		s := &syncing{Number: ws.synced, Workers: make(map[string]held, len(l.workers))}
		for id, w := range l.workers {
			s.Workers[id] = w.held
		}
		ctx, cancel := context.WithCancel(ws.life)
		l.again = cancel
		ws.mu.Unlock()

		a, err := ws.ask(ctx, l.address, question{Sync: s})
		if err != nil {
			ownership.Pause(ctx, 2*checkEvery)
		}
		cancel()
		ws.mu.Lock()
		for id, notice := range a.Notices {
			if w := l.workers[id]; w != nil {
				w.Seen = notice
				select {
				case w.noticed <- struct{}{}:
				default:
				}
			}
		}
		ws.mu.Unlock()
	}
}

// Use keeps Client open, and what it has read readable, until Unuse; false if it is closed already.
//
// hot: once per request.
func (w *Worker) Use() bool {
	for n := w.users.Load(); n > 0; n = w.users.Load() {
		if w.users.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

// Unuse is documented at Use.
func (w *Worker) Unuse() {
	if w.users.Add(-1) == 0 {
		_ = w.Client.Close()
	}
}

// Noticed implements Process.
func (w *Worker) Noticed() <-chan struct{} { return w.noticed }

// Notice implements Process.
func (w *Worker) Notice() Notice {
	w.ws.mu.Lock()
	defer w.ws.mu.Unlock()
	return w.Seen
}

// SetIdle implements Process.
func (w *Worker) SetIdle(idle bool) {
	w.ws.mu.Lock()
	defer w.ws.mu.Unlock()
	w.Idle = idle
	w.link.again()
}

// Publish lets a later owner find the worker in a group, with a note. A fenced one ends when its node has lost touch
// with the masters, and so before anybody who waits in Stop or Adopt gives its work to another.
func (w *Worker) Publish(ctx context.Context, group string, note []byte, fenced bool) error {
	r := w.Record
	r.Note, r.Fenced, r.key = note, fenced, recordPrefix+group+"/"+r.ID
	a, err := w.ws.ask(ctx, r.Address, question{Publish: &publishing{r.key, r}})
	if r.Lease = a.Lease; err == nil && fenced {
		w.Record = r
	}
	return err
}

func (w *Worker) forget() {
	w.ws.mu.Lock()
	if w.link.workers[w.Record.ID] == w {
		delete(w.link.workers, w.Record.ID)
	}
	w.ws.mu.Unlock()
	w.Unuse()
}

// Stop implements Process.
func (w *Worker) Stop(ctx context.Context) {
	defer w.forget()
	if err := w.ws.insist(ctx, &w.Record, question{Stop: w.Record.ID}); errors.Is(err, core.InstanceNotFound) && w.Err() == nil {
		w.ws.Terminate(ctx, w.Record.Tenant, w.Record.ID)
	}
}

// Release implements Process.
func (w *Worker) Release(idle bool) {
	defer w.forget()
	ctx, cancel := context.WithTimeout(w.ws.life, time.Second/2)
	defer cancel()
	_, _ = w.ws.ask(ctx, w.Record.Address, question{Release: &release{w.Record.ID, w.term, idle}}) // or its node notices the silence
}
