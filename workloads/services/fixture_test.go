package services_test

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/pkg/yr"
	"yr/test/inprocess/servicetest"
	"yr/workloads/services"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// name is the function that most tests deploy.
const name = "f"

var draft = servicetest.URN(name, "latest")

// fixture is a node with a handler that its events control.
type fixture struct {
	*servicetest.Node
	t       *testing.T
	cluster *servicetest.Cluster

	requests sync.WaitGroup

	mu      sync.Mutex
	started []string // events, in the order in which the handler got them
}

// onNode runs a test on virtual time.
func onNode(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t}
		t.Cleanup(f.requests.Wait) // after the node has stopped: virtual time ends with the test
		f.cluster = servicetest.New(t)
		f.Node = f.cluster.Node("a")
		test(t, f)
	})
}

// handle returns its event. Before that it obeys the event's first word:
//
//	5s, 1h, ...   sleeps so long
//	raise         raises
//	crash         ends its process
func (f *fixture) handle(r *servicetest.Request) (string, error) {
	f.mu.Lock()
	f.started = append(f.started, r.Event)
	f.mu.Unlock()
	word, _, _ := strings.Cut(r.Event, " ")
	if d, err := time.ParseDuration(word); err == nil {
		servicetest.Sleep(r.Worker, d)
	}
	switch word {
	case "raise":
		return "", errors.New("the handler raised")
	case "crash":
		r.Exit()
	}
	return r.Event, nil
}

func (f *fixture) events() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]string(nil), f.started...)
}

func (f *fixture) deploy(service yr.Service) {
	f.t.Helper()
	f.Deploy(name, service, servicetest.Code{Handler: f.handle})
}

// oneSlot is a function that runs one request at a time.
var oneSlot = yr.Service{Concurrency: 1, Instances: yr.Bounds{Max: 1}}

// outcome is the result of a request.
type outcome struct {
	body, instance string
	took           time.Duration
	err            error
}

type option func(*services.Request)

func inSession(s services.Session) option { return func(r *services.Request) { r.Session = s } }
func inPool(q services.PoolKey) option    { return func(r *services.Request) { r.Pool = q } }
func async(r *services.Request)           { r.Async = true }

// begin sends a request, and returns once it is blocked or done. The returned function waits for the outcome.
func (f *fixture) begin(ctx context.Context, event string, options ...option) func() outcome {
	r := &services.Request{ID: rand.Text(), URN: draft, Event: []byte(event)}
	for _, o := range options {
		o(r)
	}
	r.Function = f.Registry.Get(r.URN)
	ended := make(chan outcome, 1)
	f.requests.Go(func() {
		var reply services.Reply
		defer reply.Release()
		began := time.Now()
		err := f.Call(ctx, r, &reply)
		ended <- outcome{string(reply.Body), reply.Instance, time.Since(began), err}
	})
	synctest.Wait()
	return sync.OnceValue(func() outcome { return <-ended })
}

func (f *fixture) send(event string, options ...option) func() outcome {
	return f.begin(f.t.Context(), event, options...)
}

// call makes a request that must succeed.
func (f *fixture) call(event string, options ...option) outcome {
	f.t.Helper()
	o := f.send(event, options...)()
	require.NoError(f.t, o.err)
	return o
}

// view returns the view of the only service, or zero if the node runs none.
func (f *fixture) view() yr.ServiceView {
	f.t.Helper()
	views := f.Views()
	require.LessOrEqual(f.t, len(views), 1)
	return append(views, yr.ServiceView{})[0]
}

// advance lets virtual time pass.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// tick is more than the services need to notice that something is due.
const tick = 200 * time.Millisecond

func requireAbout(t *testing.T, want, got time.Duration) {
	t.Helper()
	require.GreaterOrEqual(t, got, want)
	require.Less(t, got, want+tick)
}
