package sim

// Durable tasks in projects of all masters, and the host that runs them as sdk/python/yr/_workloads/tasks/worker/host.py does.

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/pool"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

const projects = 4

type taskLoad struct {
	*simulation
	queues []tasks.Queue

	mu      sync.Mutex
	started map[tasks.ID]string // their inputs
}

func newTaskLoad(s *simulation) *taskLoad {
	l := &taskLoad{simulation: s, started: map[tasks.ID]string{}}
	for range projects {
		d := controller.Declaration{Code: []byte("echo"), Function: tasks.Function{
			Project: fmt.Sprint("project-", s.random.intN(1000)), Name: "echo",
			Policy: tasks.Policy{Concurrency: 1, Crashes: 100, Backoff: 0.1, MaxBackoff: 1, Grace: 1},
		}}
		var declared httpapi.TaskQueue
		s.confirm("a task is declared", func(ctx context.Context) error {
			return s.user.request(ctx, s.anyNode(), http.MethodPost, httpapi.TasksPath+"/functions", d, &declared)
		})
		l.queues = append(l.queues, declared.Queue)
	}
	return l
}

// operate starts a task, and repeats the request after an error as the SDK does.
func (l *taskLoad) operate(ctx context.Context, number int) (err error) {
	input := fmt.Sprint(number)
	start := controller.Start{Queue: pick(l.random, l.queues), Inputs: [][]byte{[]byte(input)}, Request: "request-" + input}
	if number%5 == 0 {
		start.Delay = 1
	}
	for n := l.anyNode(); ; start.Resent = true {
		var ids []tasks.ID
		if err = l.user.request(ctx, n, http.MethodPost, httpapi.TasksPath, start, &ids); err == nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.started[ids[0]] = input
			return nil
		}
		if l.calm.Load() || !sleep(ctx, 500*time.Millisecond) {
			return err
		}
	}
}

func (l *taskLoad) verify() {
	for id, input := range l.started {
		l.confirm(fmt.Sprint("task ", id, " with input ", input, " succeeds"), func(ctx context.Context) error {
			var results []httpapi.TaskResult
			waiting := httpapi.TaskWait{IDs: []tasks.ID{id}, Seconds: 5}
			if err := l.user.request(ctx, l.anyNode(), http.MethodPost, httpapi.TasksPath+"/wait", waiting, &results); err != nil {
				return err
			}
			if len(results) != 1 || results[0].State != tasks.Succeeded || string(results[0].Output) != input {
				return fmt.Errorf("%+v", results)
			}
			return nil
		})
	}
}

type taskHost struct {
	*worker
	client *client
	queue  tasks.Queue
	key    string

	term     durable.Revision
	lastWork []controller.Work
	lastNews []controller.Update
}

func newTaskHost(w *worker, args arguments) *taskHost {
	h := &taskHost{
		worker: w, client: w.newClient(), queue: argument[tasks.Function](args, 0).Queue, key: argument[string](args, 2),
	}
	go h.watchDaemon()
	return h
}

func (h *taskHost) call(method string, args arguments) any {
	work := argument[[]controller.Work](args, 0)
	if method == "rejoin" {
		return h.rejoin(work, argument[durable.Revision](args, 1))
	}
	news := []controller.Update{}
	if work[0].Term < h.term {
		return news
	}
	for waiting := work; len(waiting) > 0; {
		news, waiting = h.attempt(waiting[0], news, waiting[1:])
	}
	h.lastWork, h.lastNews = work, news
	return news
}

// attempt makes one attempt. If that takes long, it reports the news so far and gives the waiting attempts back.
func (h *taskHost) attempt(work controller.Work, news []controller.Update, waiting []controller.Work) ([]controller.Update, []controller.Work) {
	if h.ended() {
		return news, nil
	}
	ledger := &h.node.cluster.ledger
	ledger.once(h.worker, "attempt %d of the task with input %s", work.Attempt, work.Input)
	release := ledger.exclusive(h.worker, "queue %d, whose concurrency is 1,", h.queue)
	running, done := context.WithCancel(h.ctx)
	go func() {
		h.work()
		release()
		done()
	}()
	for wait := 50 * time.Millisecond; sleep(running, wait); wait = 500 * time.Millisecond {
		for _, back := range waiting {
			news = append(news, controller.Update{ID: back.ID, Unstarted: true})
		}
		h.report(append(news, controller.Update{ID: work.ID}))
		news, waiting = nil, nil
	}
	return append(news, controller.Update{ID: work.ID, Outcome: tasks.Succeeded, Output: work.Input}), waiting
}

func (h *taskHost) report(news []controller.Update) {
	passing := []yr.Code{yr.Communication, yr.InitConnection, yr.Finalized, yr.Interrupted, yr.DeadlineExceeded}
	for ; !h.ended(); sleep(h.ctx, 200*time.Millisecond) {
		err := h.client.request(h.ctx, h.node, http.MethodPost, httpapi.TasksPath+"/news", map[string]any{"key": h.key, "news": news}, nil)
		if err == nil {
			return
		}
		if refusal, answered := err.(*yr.Error); answered && !slices.Contains(passing, refusal.Code) { //nolint:errorlint // request wraps other errors
			h.end() // the home has given this worker up
		}
	}
}

// watchDaemon ends the worker if its daemon does not answer.
func (h *taskHost) watchDaemon() {
	for sleep(h.ctx, 500*time.Millisecond) {
		ctx, cancel := context.WithTimeout(h.ctx, pool.HeartbeatTimeout)
		for h.client.request(ctx, h.node, http.MethodGet, httpapi.TasksPath+"/pulse", nil, nil) != nil {
			if !sleep(ctx, 100*time.Millisecond) {
				h.end()
				break
			}
		}
		cancel()
	}
}

func (h *taskHost) rejoin(work []controller.Work, term durable.Revision) []controller.Update {
	h.term = max(h.term, term)
	news := []controller.Update{}
	for _, one := range work {
		if !slices.ContainsFunc(h.lastWork, func(made controller.Work) bool { return made.ID == one.ID && made.Attempt == one.Attempt }) {
			news = append(news, controller.Update{ID: one.ID, Unstarted: true})
			continue
		}
		for _, known := range h.lastNews {
			if known.ID == one.ID {
				news = append(news, known)
			}
		}
	}
	return news
}

// A worker outlives its daemon. The new supervisor, which does not know it, may answer before the nodes' link is back.
func TestAnAttemptEndsBeforeItIsRepeatedAfterACrashOfItsDaemon(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		l.operate(func() *node { return l.founder }, http.MethodPost, "/yr/v1/nodes/"+string(l.founder.name)+"/cordon")
		work, host := newTaskLoad(l.simulation), l.all()[1]
		l.slowWork.Store(true)
		l.net.slowLinks.Store(true)
		for round := range 6 {
			for i := range 8 {
				check(work.operate(t.Context(), 8*round+i))
			}
			time.Sleep(3 * time.Second)
			host.crashDaemon()
			host.awaitOpen()
		}
		l.slowWork.Store(false)
		work.verify()
	})
}

func TestTasksDoNotWaitForAMasterThatIsLongGone(t *testing.T) {
	scenario(t, 3, 1, func(t *testing.T, l *load) {
		tasks := newTaskLoad(l.simulation)
		for number := range 40 {
			check(tasks.operate(t.Context(), number))
		}
		l.founder.powerOff()
		time.Sleep(30 * time.Second)
		for number := 40; number < 80; number++ {
			began := time.Now()
			check(tasks.operate(t.Context(), number))
			if took := time.Since(began); took > time.Second {
				l.violationf("the start of task %d took %v", number, took)
			}
		}
	})
}
