package pool

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

// Worker is this daemon's handle to a process on any node. The holder must call Stop or Release.
type Worker struct {
	*yr.Instance
	// Client is used only for this worker, so that an overloaded worker does not delay others.
	Client *yr.Client
	Record Record

	ws            *Workers
	term          durable.Revision
	link          *link
	refs          atomic.Int32 // references to Client
	statusChanged chan struct{}
	heartbeat     // guarded by ws.mu
}

// link tracks the workers that this daemon holds on one node. Their heartbeats go to the node's supervisor at least once a second.
type link struct {
	address string
	workers map[string]*Worker
	syncNow context.CancelFunc // interrupts the pending sync request, so that changes are sent at once
}

func (ws *Workers) hold(r Record, term durable.Revision) (_ *Worker, err error) {
	w := &Worker{Record: r, ws: ws, term: term, statusChanged: make(chan struct{}, 1)}
	if w.Client, err = yr.Open(ws.ctx, yr.Options{Node: ws.opt.Agent, Tenant: string(r.Tenant), FailIfUnreachable: true}); err != nil {
		return nil, err
	}
	w.refs.Store(1)
	if w.Instance, err = w.Client.InstanceWithID(r.Language, r.ID); err != nil {
		w.Unref()
		return nil, err
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w.link = ws.links[r.Address]
	if w.link == nil {
		l := &link{address: r.Address, workers: map[string]*Worker{}, syncNow: func() {}}
		w.link, ws.links[r.Address] = l, l
		if ws.ctx.Err() == nil {
			ws.wg.Go(func() { ws.syncLoop(l) })
		}
	}
	w.link.workers[r.ID] = w
	w.link.syncNow()
	return w, nil
}

func (ws *Workers) holds(r *Record) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	l := ws.links[r.Address]
	return l != nil && l.workers[r.ID] != nil
}

func (ws *Workers) syncLoop(l *link) {
	for ws.ctx.Err() == nil {
		ws.mu.Lock()
		if len(l.workers) == 0 {
			delete(ws.links, l.address)
			ws.mu.Unlock()
			return
		}
		ws.lastSync++
		s := &syncRequest{Number: ws.lastSync, Workers: make(map[string]heartbeat, len(l.workers))}
		for id, w := range l.workers {
			s.Workers[id] = w.heartbeat
		}
		ctx, cancel := context.WithCancel(ws.ctx)
		l.syncNow = cancel
		ws.mu.Unlock()

		resp, err := ws.call(ctx, l.address, request{Sync: s})
		if err != nil {
			retry.Sleep(ctx, 2*checkInterval)
		}
		cancel()
		ws.mu.Lock()
		for id, status := range resp.Notices {
			if w := l.workers[id]; w != nil {
				w.Seen = status
				select {
				case w.statusChanged <- struct{}{}:
				default:
				}
			}
		}
		ws.mu.Unlock()
	}
}

// Ref keeps Client open, and the values read through it valid, until Unref. It returns false if Client is already closed.
//
// hot: once per request.
func (w *Worker) Ref() bool {
	for n := w.refs.Load(); n > 0; n = w.refs.Load() {
		if w.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

// Unref releases a reference taken by Ref.
func (w *Worker) Unref() {
	if w.refs.Add(-1) == 0 {
		_ = w.Client.Close()
	}
}

// StatusChanged implements Process.
func (w *Worker) StatusChanged() <-chan struct{} { return w.statusChanged }

// Status implements Process.
func (w *Worker) Status() Status {
	w.ws.mu.Lock()
	defer w.ws.mu.Unlock()
	return w.Seen
}

// SetIdle implements Process.
func (w *Worker) SetIdle(idle bool) {
	w.ws.mu.Lock()
	defer w.ws.mu.Unlock()
	w.Idle = idle
	w.link.syncNow()
}

// Publish records the worker and its metadata in a group, where a later owner can find it. A fenced worker stops when its node loses
// contact with the masters. Stop and Adopt wait for that, so the worker's work is never reassigned while it runs.
func (w *Worker) Publish(ctx context.Context, group string, metadata []byte, fenced bool) error {
	r := w.Record
	r.Metadata, r.Fenced, r.key = metadata, fenced, recordPrefix+group+"/"+r.ID
	resp, err := w.ws.call(ctx, r.Address, request{Publish: &publishRequest{r.key, r}})
	r.Lease = resp.Lease
	if err == nil && fenced {
		w.Record = r
	}
	return err
}

func (w *Worker) detach() {
	w.ws.mu.Lock()
	if w.link.workers[w.Record.ID] == w {
		delete(w.link.workers, w.Record.ID)
	}
	w.ws.mu.Unlock()
	w.Unref()
}

// Stop implements Process.
func (w *Worker) Stop(ctx context.Context) {
	defer w.detach()
	if err := w.ws.callUntilFenced(ctx, &w.Record, request{Stop: w.Record.ID}); errors.Is(err, core.InstanceNotFound) && w.Err() == nil {
		w.ws.Terminate(ctx, w.Record.Tenant, w.Record.ID)
	}
}

// Release implements Process.
func (w *Worker) Release(idle bool) {
	defer w.detach()
	ctx, cancel := context.WithTimeout(w.ws.ctx, time.Second/2)
	defer cancel()
	_, _ = w.ws.call(ctx, w.Record.Address, request{Release: &releaseRequest{w.Record.ID, w.term, idle}}) // on failure, the node notices the missing heartbeats
}
