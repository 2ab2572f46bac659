package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	actorsapi "yr/gateway/actors"
	"yr/gateway/httpapi"
	"yr/gateway/spawn"
	tasksapi "yr/gateway/tasks"
	"yr/pkg/httpclient"
	"yr/pkg/yr"
	"yr/workloads/tasks/controller"
)

// openActors registers the JSON routes of actors and serves the Spawn ports, which take /metrics from mux.
func (g *Gateway) openActors(ctx context.Context, mux *http.ServeMux) {
	o := g.options
	if o.Actors == nil {
		return
	}
	handler := spawn.New(ctx, spawn.Options{
		Actors: o.Actors, Version: o.Endpoint.Version, Metrics: mux,
		Bound: func(l net.Listener) net.Listener { return bound(l, maxConnections) },
		Idle:  setIdle,
		Admit: func(c net.Conn) bool { return o.Insecure || c.(*countedConn).ofOwnUser() },
	})
	actorsapi.Register(mux, o.Actors, o.Records)
	mux.HandleFunc("POST /yr/v1/actors/port", handler.OpenPort)
	mux.HandleFunc("POST "+httpapi.ActorImportPath, handler.Import)
	for _, p := range o.SpawnPorts {
		g.serving.Go(func() { handler.Serve(ctx, p) })
	}
}

func (g *Gateway) actorMetrics() []prometheus.Collector {
	if g.options.Actors == nil {
		return nil
	}
	if g.options.Triggers == nil {
		return g.options.Actors.Metrics()
	}
	return append(g.options.Actors.Metrics(), g.options.Triggers)
}

// TaskStarter returns actors.Options.StartTask. A request is the body that yr.tasks posts to start a task, and goes through the
// same handler.
func TaskStarter(elector *controller.Elector, dial httpclient.Dial) func(context.Context, []byte) error {
	handler := http.NewServeMux()
	tasksapi.Register(handler, tasksapi.NewForwarder(elector, dial))
	return func(ctx context.Context, request []byte) error {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, httpapi.TasksPath, bytes.NewReader(request))
		if err != nil {
			return err
		}
		r.Header.Set("Content-Type", "application/msgpack")
		w := httpapi.NewRecorder()
		handler.ServeHTTP(w, r)
		if w.Status == http.StatusOK {
			return nil
		}
		failure := httpapi.Error{Code: yr.Internal, Message: w.String()}
		_ = json.Unmarshal(w.Bytes(), &failure) // a body that is not JSON becomes the message
		return yr.E("start a task", failure.Code, "%s", failure.Message)
	}
}

func forActors(r *http.Request) bool {
	return r.URL.Path == "/actors" || strings.HasPrefix(r.URL.Path, "/actors/")
}
