package gateway

import (
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"yr/gateway/frontend"
	"yr/gateway/multinode"
	tasksdoor "yr/gateway/tasks"
	"yr/gateway/tasks/way"
)

// registerTasks makes both front doors of durable tasks.
func (g *Gateway) registerTasks(mux *http.ServeMux, metrics *prometheus.Registry) {
	o := g.options
	if o.Tasks == nil {
		return
	}
	to := way.New(o.Tasks, o.Dial)
	tasksdoor.Register(mux, to)
	metrics.MustRegister(o.Tasks)
	g.multinode = withWriteTimeout(multinode.New(multinode.Options{Way: to, Token: o.Token, Insecure: o.Insecure}))
}

// withMultinode stands before the check of the token: that door checks keys itself, on every listener, and knows no tenants' tokens.
// With audit, changes of projects and versions enter the audit log.
func (g *Gateway) withMultinode(audit bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if g.multinode != nil && multinode.Has(r) && !frontend.IsCall(r) { // a tenant may have its name
			changes := audit && r.Method != http.MethodGet && multinode.Deploys(r)
			g.audited(w, r, &rule{changes: changes, checksKeys: true}, "multinode key", g.multinode.ServeHTTP)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func forTasks(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, tasksdoor.Path) }
