package frontend

// Sends a request to one instance of a web application, and decides what a failure means for the request's slot.

import (
	"context"
	"errors"
	"net/http"
	"time"

	"yr/workloads/services"
)

var (
	errNoResponse   = errors.New("its response did not begin within the timeout")
	errProcessEnded = errors.New("its process has ended")
)

// exchange is one attempt to have an instance serve a request.
type exchange struct {
	call   *call
	r      *http.Request
	app    *services.App
	prefix string // the application's path below /apps/
	small  bool   // the request qualifies for the fast path
	body   []byte // of a small request

	deadline      time.Time // for the start of the response
	responding    bool      // the head of the response has arrived
	isEventStream bool
}

// proxyToApp proxies a request to an instance. The function's timeout limits only the start of the response. It returns
// when the application has finished the request, even if the client disconnected earlier.
//
// hot: once per request.
func (h *Handler) proxyToApp(w http.ResponseWriter, x *exchange) (reached bool, err error) {
	c, app, caller := x.call, x.app, x.r.Context()
	limit, complete := time.Duration(c.Function.Service.Timeout)*time.Second, false
	x.deadline = time.Now().Add(limit)
	defer func() { // deferred, because an aborted response panics
		if x.responding && !complete && app.Tracks {
			app.FinishResponse(c.ID, x.isEventStream, limit)
		}
	}()
	takesFrame := x.small && app.TakesFrames()
	if takesFrame {
		err = h.proxySmall(w, x)
	}
	if !takesFrame || errors.Is(err, errStale) {
		err = h.proxyHTTP(w, x)
	}
	complete = true
	timedOut := func() error {
		return services.Timeout.Errorf("%s did not begin to answer within its timeout of %v; its instance is replaced",
			c.URN, limit)
	}
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, errNoResponse):
		return true, timedOut()
	case caller.Err() == nil:
		return !isDialError(err), services.Lost.Errorf(
			"%s gave no answer, and the request may have run: %v. See `yr logs %s`", c.URN, err, app.Instance)
	case app.Tracks && !app.Finish(c.ID, time.Until(x.deadline)):
		return true, timedOut()
	}
	return true, services.Canceled(caller, true)
}

// proxyHTTP sends a request as HTTP, and relays the response. If it returns an error, no response was written.
func (h *Handler) proxyHTTP(w http.ResponseWriter, x *exchange) error {
	app, parent := x.app, x.r.Context()
	if app.Command { // only a command's response shows that it has finished
		parent = context.WithoutCancel(parent)
	}
	ctx, cancel := context.WithCancelCause(context.WithValue(parent, appKey{}, app))
	defer cancel(nil)
	defer context.AfterFunc(app.Ctx, func() { cancel(errProcessEnded) })()
	timeout := time.AfterFunc(time.Until(x.deadline), func() { cancel(errNoResponse) })
	defer timeout.Stop()
	err := h.proxy(ctx, w, x.r, upstream{
		transport: h.transportTo(app, x.r), host: app.Socket, rewrite: x.rewrite,
		onResponse: func(resp *http.Response) error {
			timeout.Stop()
			if app.Command {
				context.AfterFunc(x.r.Context(), func() { cancel(nil) })
			}
			x.onResponse(resp)
			return nil
		},
	})
	if err != nil && errors.Is(context.Cause(ctx), errNoResponse) {
		return errNoResponse
	}
	return err
}

func (x *exchange) rewrite(out *http.Request) { x.call.rewriteForApp(out, x.r, x.app, x.prefix) }

// onResponse notes that the response has begun, and sets the headers that the gateway adds to it.
func (x *exchange) onResponse(resp *http.Response) {
	c := x.call
	x.app.Responding()
	c.status, x.responding, x.isEventStream = resp.StatusCode, true, hasType(resp.Header, eventStream)
	c.addIDHeaders(resp.Header)
	c.addAffinity(resp, x.r, x.app, rootOf(x.r, x.prefix))
	restorePrefix(resp.Header, x.r, x.prefix)
}
