// Package rest is the REST interface of openYuanrong's dashboard: /api/v1, /api/logs and /api/cluster_status.
// yr's own page does not use it. docs/http.md lists the routes.
package rest

import (
	"context"
	"net/http"

	"yr/gateway/api"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// The codes of failures, by what could not be read.
const (
	codeResources = 2001
	codeInstances = 2002
	codeFrontend  = 3000
)

// Handler serves the routes.
type Handler struct {
	API        api.Aggregates
	Nodes      func(context.Context) ([]yr.NodeView, error)
	Submission func(ctx context.Context, tenant yr.Tenant, id string) (yr.SubmissionView, error) // nil: there are no jobs
	Prometheus Prometheus
}

// Reply wraps the responses of /api/v1.
type Reply[T any] struct {
	Code    int    `json:"code"`
	Msg     string `json:"msg"`               // "succeed" or "fail"
	Message string `json:"message,omitempty"` // why it failed
	Data    T      `json:"data"`
}

// Register adds the routes.
func (h Handler) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET /api/v1/logical-resources/summary", reply(codeResources, h.resources))
	mux.HandleFunc("GET /api/v1/logical-resources", reply(codeResources, h.units))
	mux.HandleFunc("GET /api/v1/logical-resources/{id}", reply(codeResources, h.unit))
	mux.HandleFunc("GET /api/v1/components", reply(codeResources, h.components))
	mux.HandleFunc("GET /api/v1/components/{id}", reply(codeResources, h.unit))
	mux.HandleFunc("GET /api/v1/instances", reply(codeInstances, h.instances))
	mux.HandleFunc("GET /api/v1/instances/summary", reply(codeInstances, h.instanceCounts))
	mux.HandleFunc("GET /api/v1/instances/{id}", reply(codeInstances, h.instance))
	mux.HandleFunc("GET /api/v1/prometheus/query", h.Prometheus.query)
	mux.HandleFunc("GET /api/cluster_status", h.clusterStatus)
	mux.HandleFunc("GET /api/logs/list", h.listLogs)
	mux.HandleFunc("GET /api/logs", h.readLog)
	mux.HandleFunc("GET /api/logs/download", h.readLog)
	mux.HandleFunc("GET /api/serve/applications", noServe)
	mux.HandleFunc("PUT /api/serve/applications", noServe)
	mux.HandleFunc("DELETE /api/serve/applications", noServe)
}

func noServe(w http.ResponseWriter, _ *http.Request) {
	httpapi.NotOffered(w, "yr does not run Ray Serve's deployments; deploy a web application with `yr deploy app.py:app`, and list them with GET /yr/v1/services")
}

func reply[T any](code int, read func(*http.Request) (T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		data, err := read(r)
		if err != nil {
			fail(w, code, err)
			return
		}
		httpapi.JSON(w, Reply[T]{Msg: "succeed", Data: data})
	}
}

// fail responds with 500 whatever the cause, as the clients of this interface expect.
func fail(w http.ResponseWriter, code int, err error) {
	httpapi.Write(w, http.StatusInternalServerError, Reply[any]{Code: code, Msg: "fail", Message: err.Error()})
}

// requireAllNodes turns a partial response into an error, because these replies have no place to say what is missing.
func requireAllNodes(missed []httpapi.Unreachable) error {
	if len(missed) == 0 {
		return nil
	}
	return yr.E("ask the nodes", yr.Communication, "node %q did not answer (%s); the routes under /yr/v1 return what the others have", missed[0].Node, missed[0].Reason)
}
