package frontend_test

import (
	"bufio"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/test/inprocess/servicetest"
	"yr/workloads/services"
)

// version answers with the version of its function, and the alias that led there.
func version(r *servicetest.Request) (string, error) {
	return strings.TrimSpace(r.Env["RUNTIME_FUNC_VERSION"] + " " + r.Properties["X-Function-Alias"]), nil
}

// publish deploys that handler as the versions v1 and v2.
func (n *node) publish() {
	for _, name := range []string{"v1", "v2"} {
		n.deploy(yr.Service{}, version)
		_, err := n.Registry.Publish(n.t.Context(), servicetest.URN("f", name), n.Registry.Get(draft).Revision, "")
		require.NoError(n.t, err)
	}
}

func (n *node) setAlias(name string, alias yr.Alias) {
	require.NoError(n.t, n.Registry.SetAlias(n.t.Context(), servicetest.URN("f", name), &alias, true))
}

func TestEveryFormOfThePathNamesAVersion(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.publish()
		n.setAlias("prod", yr.Alias{Version: "v2"})
		for path, want := range map[string]string{
			"/invocations/default/demo/f/":       "latest",
			"/invocations/default/demo/f":        "latest",
			"/default/demo/f/":                   "latest",
			"/invocations/default/demo/f:v1/":    "v1",
			"/invocations/default/demo/f:prod/":  "v2 prod",
			"/invocations/default/demo/f:!prod/": "v2 prod",
			"/serverless/v1/functions/" + servicetest.URN("f", "v1").String() + "/invocations": "v1",
		} {
			require.Equal(t, want, n.post(path, "{}").ok(), path)
		}
	})
}

func TestTheRulesOfAnAliasReadTheParametersOfTheRequest(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.publish()
		n.setAlias("prod", yr.Alias{Version: "v1", Gray: "v2", Rules: []string{"zone:in:eu,us", "age:>:17"}})
		for parameters, want := range map[string]string{
			``: "v1 prod", `zone=eu&age=18`: "v2 prod", `zone=eu&age=17`: "v1 prod", `{"zone":"us","age":30}`: "v2 prod",
		} {
			require.Equal(t, want, n.post("/default/demo/f:prod/", "{}", "X-Invoke-Alias", parameters).ok(), parameters)
		}
	})
}

func TestTheAnswerAndTheHandlerHaveTheSameIdentifiers(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		var properties map[string]string
		n.deploy(yr.Service{}, func(r *servicetest.Request) (string, error) {
			properties = r.Properties
			return script(r)
		})
		const trace = "0af7651916cd43dd8448eb211c80319c"
		got := n.post(path, "250ms", "X-Trace-Id", "order-7", "Traceparent", "00-"+trace+"-b7ad6b7169203331-01", "X-Own", "mine", "X-Function-Alias", "own")
		require.Equal(t, "250ms", got.ok())
		for name, want := range map[string]string{"Content-Type": "application/json", "X-Inner-Code": "0", "X-Trace-Id": "order-7", "X-Billing-Duration": "251"} {
			require.Equal(t, want, got.Header.Get(name), name)
		}
		require.Contains(t, got.Header.Get("Traceparent"), trace)
		require.Equal(t, "latest", decode[map[string]string](t, got.Header.Get("X-Invoke-Summary"))["version"])
		for _, name := range []string{"X-Request-Id", "X-Trace-Id", "Traceparent"} {
			require.Equal(t, got.Header.Get(name), properties[name], name)
		}
		require.Equal(t, "mine", properties["X-Own"])
		require.NotContains(t, properties, "X-Function-Alias", "only the front handler names an alias")

		plain := n.post(path, "{}").Header
		require.NotEqual(t, got.Header.Get("X-Request-Id"), plain.Get("X-Request-Id"))
		require.Equal(t, plain.Get("X-Request-Id"), plain.Get("X-Trace-Id"), "a request without a trace is its own")
	})
}

func TestEachFailureHasItsCodeAndOnlyCodes200xxxHaveTheirOwnStatus(t *testing.T) {
	for _, c := range []struct {
		name, path, body string
		headers          []string
		status, code     int
	}{
		{"no such function", "/invocations/default/demo/other/", "{}", nil, 500, 150424},
		{"no such version", "/invocations/default/demo/f:v9/", "{}", nil, 500, 150424},
		{"a bad URN", "/serverless/v1/functions/nonsense/invocations", "{}", nil, 400, 200400},
		{"no such label", path, "{}", []string{"X-Instance-Label", "gold"}, 500, 150444},
		{"a bad amount", path, "{}", []string{"X-Instance-Cpu", "-1"}, 400, 200400},
		{"bad custom resources", path, "{}", []string{"X-Instance-Custom-Resource", "ssd"}, 400, 200400},
		{"resources that no node has", path, "{}", []string{"X-Instance-Custom-Resource", `{"ssd":1}`}, 500, 4026},
		{"a session without an id", path, "{}", []string{"X-Instance-Session", "{}"}, 500, 4037},
		{"a bad webhook", path, "{}", []string{"X-Invoke-Type", "async", "X-Webhook-Url", "hook"}, 400, 200400},
		{"a body over the limit", path, strings.Repeat("x", services.MaxBody+1), nil, 500, 4140},
		{"the handler raises", path, "raise", nil, 500, 4002},
		{"the handler outlasts its timeout", path, "1h", nil, 500, 4010},
		{"the instance dies", path, "crash", nil, 500, 1007},
	} {
		t.Run(c.name, func(t *testing.T) {
			onNode(t, func(t *testing.T, n *node) {
				n.deploy(yr.Service{Timeout: 1}, script)
				got := n.post(c.path, c.body, c.headers...)
				message := got.fails(c.status, c.code)
				require.NotContains(t, got.body, "traceback")
				why, _ := n.Why(got.Header.Get("X-Request-Id"))
				require.Equal(t, message, why.Reason, "`yr why` knows the request")
			})
		})
	}
}

func TestOnlyAPostOfAtMostTheLimitCallsAFunction(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.deploy(yr.Service{}, version)
		require.Contains(t, n.get(path).fails(400, 200400), "POST")
		chunked := func(size int) response {
			r := n.request(http.MethodPost, path, strings.Repeat("x", size))
			r.ContentLength = -1
			return n.do(r)
		}
		chunked(services.MaxBody).ok()
		chunked(services.MaxBody+1).fails(500, 4140)
	})
}

func TestACallerWithoutATokenReachesOnlyPublicFunctions(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.deploy(yr.Service{}, script)
		private, missing := n.post(path, "{}", withoutToken, "1"), n.post("/default/demo/missing/", "{}", withoutToken, "1")
		require.Equal(t, private.fails(401, 200401), missing.fails(401, 200401), "the answer does not say which functions exist")
		require.Equal(t, "Bearer", private.Header.Get("WWW-Authenticate"))

		n.deploy(yr.Service{Public: true}, script)
		n.post(path, "{}", withoutToken, "1").ok()
		for _, header := range []string{
			"X-Invoke-Type", "X-Webhook-Url", "X-Instance-Cpu", "X-Instance-Memory", "X-Instance-Custom-Resource",
			"X-Instance-Label", "X-Pool-Label", "X-Instance-Session", "X-Session-Context", "X-Log-Type",
		} {
			require.Contains(t, n.post(path, "{}", withoutToken, "1", header, "1").fails(401, 200401), header)
		}
	})
}

func TestATenantsTokenCallsOnlyItsOwnFunctions(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		for _, c := range []struct {
			path, tenant, webhook string
			role                  tokens.Role
			want                  error
		}{
			{"/invocations/blue/demo/f/", "blue", "", tokens.User, nil},
			{"/invocations/red/demo/f/", "blue", "", tokens.User, httpapi.ErrForbidden},
			{"/invocations/blue/demo/f/", "red", "", tokens.User, httpapi.ErrForbidden},
			{"/apps/blue@demo/f/", "", "", tokens.User, nil},
			{"/apps/red@demo/f/", "blue", "", tokens.User, httpapi.ErrForbidden},
			{"/invocations/blue/demo/f/", "blue", "http://127.0.0.1/", tokens.User, httpapi.ErrForbidden},
			{"/invocations/blue/demo/f/", "blue", "http://127.0.0.1/", tokens.Developer, nil},
		} {
			r := n.request(http.MethodPost, c.path, "", "X-Tenant-Id", c.tenant, "X-Webhook-Url", c.webhook)
			require.ErrorIs(t, n.handler.Permit(r, &tokens.Token{Tenant: "blue", Role: c.role}), c.want, "%+v", c)
		}
	})
}

func TestPathsOfOtherFrontDoorsAreNoCalls(t *testing.T) {
	for path, want := range map[string]bool{
		"/tenant/service/function/": true, "/tenant/service/function": false, "/apps/shop": true,
		"/yr/v1/nodes/": false, "/api/jobs/x/": false, "/serverless/v1/functions/": false, "/invocations/service/function/": false,
	} {
		require.Equal(t, want, frontend.IsCall(httptest.NewRequest(http.MethodPost, path, nil)), path)
	}
}

func TestServerSentEvents(t *testing.T) {
	const done = "data: [DONE]\n\n"
	for _, c := range []struct {
		name   string
		writes []string
		result string
		raises error
		want   string
	}{
		{"each write is an event, and the result is none", []string{"a", "b"}, "1", nil, "data: a\n\ndata: b\n\n" + done},
		{"several lines are one event", []string{"a\r\nb\nc"}, "1", nil, "data: a\ndata: b\ndata: c\n\n" + done},
		{"without writes the result is the event", nil, "1", nil, "data: 1\n\n" + done},
		{"no result is no event", nil, `""`, nil, done},
		{
			"a late failure is the last event", []string{"a"}, "", errors.New("late"),
			"data: a\n\nevent: error\ndata: " + `{"code":4002,"message":"late","trace_id":"t"}` + "\n\n",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			onNode(t, func(t *testing.T, n *node) {
				n.deploy(yr.Service{}, func(r *servicetest.Request) (string, error) {
					for _, event := range c.writes {
						_ = r.Write(event)
					}
					return c.result, c.raises
				})
				got := n.post(path, "{}", "Accept", "text/event-stream", "X-Trace-Id", "t")
				require.Equal(t, c.want, got.ok())
				require.Equal(t, "text/event-stream", got.Header.Get("Content-Type"))
			})
		})
	}
	t.Run("an early failure is an ordinary answer", func(t *testing.T) {
		onNode(t, func(_ *testing.T, n *node) {
			n.deploy(yr.Service{}, script)
			n.post(path, "raise", "Accept", "text/event-stream").fails(500, 4002)
		})
	})
}

func TestASubscriberGetsALineForEachElementUntilTheEndMark(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		const subscribe = "/serverless/v1/stream/subscribe"
		n.get(subscribe).fails(400, 200400)
		producer, err := n.Agent.Client("default").Data().Producer(t.Context(), "news", datasystem.StreamOptions{MaxSize: 4 << 20})
		require.NoError(t, err)
		got, err := n.client.Do(n.request(http.MethodGet, subscribe, "", "X-Stream-Name", "news"))
		require.NoError(t, err)
		defer got.Body.Close()
		lines := bufio.NewScanner(got.Body)
		for _, element := range []string{"first", "second"} {
			advance(5 * time.Second) // several waits of the subscriber end without an element
			require.NoError(t, producer.Send(t.Context(), []byte(element)))
			require.True(t, lines.Scan())
			require.Equal(t, element, lines.Text())
		}
		require.NoError(t, producer.Send(t.Context(), []byte("\xe0\xff\xe0\xff")))
		require.False(t, lines.Scan())
		require.NoError(t, lines.Err())
	})
}

func TestRequestsAreCountedByStatusWhileTheirFunctionExists(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.deploy(yr.Service{}, script)
		for _, event := range []string{"1", "2", "raise"} {
			n.post(path, event)
		}
		metrics := prometheus.NewRegistry()
		metrics.MustRegister(n.handler)
		counts := func() map[string]float64 {
			families, err := metrics.Gather()
			require.NoError(t, err)
			byStatus := map[string]float64{}
			for _, family := range families {
				for _, m := range family.GetMetric() {
					if family.GetName() == "function_invocations_total" {
						byStatus[m.GetLabel()[1].GetValue()] = m.GetCounter().GetValue()
					}
				}
			}
			return byStatus
		}
		require.Equal(t, map[string]float64{"200": 2, "500": 1}, counts())
		require.NoError(t, n.Registry.Delete(t.Context(), draft))
		require.Empty(t, counts())
	})
}

func TestWhileTracingIsOffAHandlerGetsTheCallersParentOrASampledOne(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.deploy(yr.Service{}, func(r *servicetest.Request) (string, error) { return r.Properties["Traceparent"], nil })
		require.Regexp(t, "^00-.{32}-.{16}-01$", n.post(path, "{}").ok())
		for _, flags := range []string{"00", "01"} {
			parent := "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-" + flags
			require.Equal(t, parent, n.post(path, "{}", "Traceparent", parent).ok())
		}
	})
}
