package gateway

import (
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/gateway/multinode"
	tasksapi "yr/gateway/tasks"
)

// registerTasks registers the native API of durable tasks, and creates the multinode handler.
func (g *Gateway) registerTasks(mux *http.ServeMux, metrics *prometheus.Registry) {
	o := g.options
	if o.Tasks == nil {
		return
	}
	forwarder := tasksapi.NewForwarder(o.Tasks, o.Dial)
	tasksapi.Register(mux, forwarder)
	metrics.MustRegister(o.Tasks)
	g.multinode = withWriteTimeout(multinode.New(multinode.Options{Forwarder: forwarder, Ring: o.ring(), Insecure: o.Insecure}))
}

// withMultinode serves multinode's routes before authentication, because that handler checks its own keys and accepts no tenants'
// tokens. With audit, changes of projects and versions enter the audit log.
func (g *Gateway) withMultinode(audit bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if g.multinode != nil && multinode.Matches(r) && !frontend.IsCall(r) { // a tenant may be named "multinode"
			changes := audit && r.Method != http.MethodGet && multinode.Deploys(r)
			g.audited(w, r, &rule{changes: changes, checksKeys: true}, "multinode key", g.multinode.ServeHTTP)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func forTasks(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, httpapi.TasksPath) }
