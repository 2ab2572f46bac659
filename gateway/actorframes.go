package gateway

// Serves the calls of actors, and the starts of tasks and waits for them, that arrive as frames of a session. They pass
// through the handlers of the HTTP routes, so both transports have the same checks.

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"runtime/debug"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// ServeActorCall implements route.ActorCalls. A session that is bound to a tenant acts as one of its developers.
//
// hot: once per call of an actor.
func (g *Gateway) ServeActorCall(ctx context.Context, boundTo yr.Tenant, call wire.ActorRequest) (int, []byte) {
	w := httpapi.NewRecorder()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, call.Target, bytes.NewReader(call.Payload))
	isAboutTasks := call.Target == httpapi.TasksPath || call.Target == httpapi.TasksPath+"/wait"
	if err != nil || !isAboutTasks && !strings.HasPrefix(call.Target, "/actors/") {
		httpapi.Fail(w, yr.E("actor call", yr.ParamInvalid, "%.200q is not /actors/SYSTEM/NAME/ACTION", call.Target))
		return w.Status, w.Bytes()
	}
	r.Header.Set(tenantHeader, call.Tenant)
	if isAboutTasks {
		r.Header.Set("Content-Type", "application/msgpack")
	}
	if call.Traceparent != "" {
		r.Header.Set("Traceparent", call.Traceparent)
	}
	g.serveSession(w, r, boundTo)
	return w.Status, w.Bytes()
}

// serveSession survives the panic of a handler, as net/http does.
func (g *Gateway) serveSession(w *httpapi.Recorder, r *http.Request, boundTo yr.Tenant) {
	defer func() {
		cause := recover()
		if cause == nil {
			return
		}
		if err, _ := cause.(error); !errors.Is(err, http.ErrAbortHandler) {
			g.options.Log.Error().Any("panic", cause).Bytes("stack", debug.Stack()).Msg("a call of an actor has panicked")
		}
		w.Reset()
		httpapi.Fail(w, yr.E("actor call", yr.Communication, "it was aborted, and may have run or not; see `yr status`"))
	}()
	if boundTo == "" {
		g.serveAdmin(w, r, localUser, g.handler)
	} else {
		g.serveGrant(w, r, workerGrant(r.Context(), "session of "+string(boundTo), boundTo), g.handler)
	}
}
