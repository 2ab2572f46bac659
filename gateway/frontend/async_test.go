package frontend_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/gateway/frontend"
	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/test/inprocess/servicetest"
	"yr/workloads/services/results"
)

// submit makes an asynchronous call, and returns its ID.
func (n *node) submit(event string, headers ...string) string {
	n.t.Helper()
	got := n.post(path, event, append(headers, "X-Invoke-Type", "async")...)
	require.Equal(n.t, http.StatusAccepted, got.StatusCode, got.body)
	return decode[struct{ RequestID string }](n.t, got.body).RequestID
}

func (n *node) result(id string) functions.AsyncResult {
	n.t.Helper()
	return decode[functions.AsyncResult](n.t, n.get(frontend.ResultsPath+id).ok())
}

func TestEveryNodeHasTheResultOfAnAsynchronousCall(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		other := newNode(t, n.cluster, "b")
		n.deploy(yr.Service{Concurrency: 1, Instances: yr.Bounds{Max: 1}}, script)
		slow := n.submit("30s")
		advance(time.Second)
		raises := other.submit("raise") // waits longer than a synchronous request may
		require.Equal(t, functions.ResultRunning, other.result(slow).State)
		advance(30 * time.Second)

		completed, failed := other.result(slow), n.result(raises)
		require.Equal(t, []any{functions.ResultCompleted, 200, "30s"}, []any{completed.State, completed.Status, string(completed.Body)})
		require.Equal(t, []any{functions.ResultFailed, 500, "4002"}, []any{failed.State, failed.Status, failed.Headers["X-Inner-Code"]})
		require.Equal(t, http.StatusNotFound, n.get(frontend.ResultsPath+"unknown").StatusCode)
	})
}

func TestTheNextOwnerRunsTheCallsThatWaitedAndOnlyIdempotentOnesThatHadBegun(t *testing.T) {
	for name, idempotent := range map[string]bool{"idempotent": true, "not idempotent": false} {
		t.Run(name, func(t *testing.T) {
			onNode(t, func(t *testing.T, owner *node) {
				next := newNode(t, owner.cluster, "b")
				var runs atomic.Int32 // on the next owner
				owner.deploy(yr.Service{Concurrency: 1, Instances: yr.Bounds{Max: 1}, Idempotent: idempotent}, func(r *servicetest.Request) (string, error) {
					if r.Node == next.Name {
						runs.Add(1)
					}
					return script(r)
				})
				begun := owner.submit("20s")
				advance(time.Second)
				waited := owner.submit("waited")
				advance(time.Second)
				require.NoError(t, owner.Member().Close(t.Context())) // its lease ends, as it does when the node is cut off
				advance(10 * time.Second)

				if !idempotent {
					require.Equal(t, results.MayHaveRun, next.result(begun).Error)
					require.Equal(t, "waited", string(next.result(waited).Body))
					require.EqualValues(t, 1, runs.Load())
					return
				}
				require.Equal(t, functions.ResultRunning, next.result(begun).State)
				advance(30 * time.Second)
				require.Equal(t, "20s", string(next.result(begun).Body))
				require.Equal(t, "waited", string(next.result(waited).Body))
				require.EqualValues(t, 2, runs.Load())
			})
		})
	}
}

// The webhook is a real server, so this test runs on the real clock.
func TestAWebhookThatFailsIsSentTheResultAgain(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int32
	posted := make(chan string, 3)
	webhook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if attempts.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		body, _ := io.ReadAll(r.Body)
		posted <- string(body)
	}))
	t.Cleanup(webhook.Close)
	n := newNode(t, servicetest.New(t), "a")
	n.deploy(yr.Service{}, script)
	id := n.submit("event", "X-Webhook-Url", webhook.URL)
	select {
	case body := <-posted:
		require.Equal(t, n.result(id), decode[functions.AsyncResult](t, body))
		require.Equal(t, "event", string(n.result(id).Body))
	case <-time.After(time.Minute):
		t.Fatalf("no result after %d attempts", attempts.Load())
	}
}
