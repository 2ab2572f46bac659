package frontend

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"

	"yr/gateway/frontend/spool"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/services"
)

// appHeader carries "SECRET PREFIX CLIENT" to an application's server: its secret, its mount path and the client's address.
const appHeader = "X-Yr-App"

// requestHeader carries the request's ID, by which the node later checks that the application has finished the request.
const requestHeader = "X-Yr-Request"

// serveApp proxies a request to a web application.
func (h *Handler) serveApp(w http.ResponseWriter, r *http.Request) {
	c := newCall(r)
	c.app, c.LongLived = true, isWebSocket(r.Header)
	var prefix string
	c.requested, prefix = h.findApp(r)
	if _, passed := r.Header[forwardedHeader]; !passed {
		h.setClientHeaders(r)
		setSiteHeader(r)
	}
	if r.Header[siteHeader] != nil { // log the path that the visitor has asked for
		c.mount = prefix
	}
	responded, err := h.forward(w, r, c)
	if responded {
		return
	}
	if err == nil {
		err = h.prepare(r, c)
	}
	if errors.Is(err, badCookie) {
		setCookie(w.Header(), r, rootOf(r, prefix), "")
	}
	if err != nil {
		h.reject(w, c, err)
		return
	}
	instance := ""
	defer func() { h.observe(c, instance, err) }() // deferred, because an aborted response panics
	declineUpgrade(r, &c.Function.Service)
	body, small := readSmall(w, r)
	if !small && buffersUpload(r, c.Function) {
		buffer := h.spool.NewBuffer(c.URN, spool.MaxBody)
		defer buffer.Close()
		r = r.WithContext(r.Context()) // the server needs the original body to decide about the connection
		if err = h.bufferUpload(w, r, c, buffer); err != nil {
			w.Header().Set("Connection", "close")
			c.fail(w, err)
			return
		}
	}
	c.download = download{ResponseWriter: w, handler: h, call: c}
	w = &c.download
	defer c.download.finish()
	err = h.Services.WithApp(r.Context(), &c.Request, func(app *services.App) (bool, error) {
		instance = app.Instance
		return h.proxyToApp(w, &exchange{call: c, r: r, app: app, prefix: prefix, small: small, body: body})
	})
	if err != nil {
		c.fail(w, err)
	}
}

// findApp reads /apps/[TENANT@]SERVICE/NAME, or /apps/NAME for the service default; a :VERSION may follow the name.
// X-Tenant-Id is the application's own header, unless the tenant that it names has something at that path.
func (h *Handler) findApp(r *http.Request) (u yr.URN, prefix string) {
	one, rest, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, appsPath), "/")
	two, _, _ := strings.Cut(rest, "/")
	long := appsPath + one + "/" + two
	if at := strings.LastIndexByte(one, '@'); at > 0 && two != "" {
		return urnOf(yr.Tenant(one[:at]), one[at+1:], two), long
	}
	for _, tenant := range [...]yr.Tenant{httpapi.HeaderTenant(r), yr.DefaultTenant} {
		u = urnOf(tenant, one, two)
		if h.Registry.Get(u.Draft()) != nil {
			return u, long
		}
		u = urnOf(tenant, "default", one)
		if h.Registry.Get(u.Draft()) != nil {
			return u, appsPath + one
		}
	}
	if two == "" { // another node may just have registered it
		return urnOf(httpapi.HeaderTenant(r), "default", one), appsPath + one
	}
	return urnOf(httpapi.HeaderTenant(r), one, two), long
}

// addIDHeaders is like setIDHeaders, but keeps an X-Request-Id that the client or the application has set.
func (c *call) addIDHeaders(h http.Header) {
	own := h["X-Request-Id"]
	c.setIDHeaders(h)
	if own != nil {
		h["X-Request-Id"] = own
	}
}

type appKey struct{}

func dialApp(ctx context.Context, _ string) (net.Conn, error) {
	return ctx.Value(appKey{}).(*services.App).Dial(ctx)
}

// transportTo chooses the connections for a request. A command may close an idle connection just as a request is sent,
// and only some requests can then be sent again. The others get a new connection, which is cheap on the same node.
func (h *Handler) transportTo(app *services.App, r *http.Request) http.RoundTripper {
	switch {
	case !app.Command:
		return h.apps.Transport
	case app.IsLocal() && !repeatable(r):
		return h.commandsOnce.Transport
	}
	return h.commands.Transport
}

// declineUpgrade removes an offer to switch protocols that the application's server would mishandle, as RFC 9110, 7.8
// allows. Java's HttpClient offers h2c with every request, and uvicorn with httptools then loses the body.
func declineUpgrade(r *http.Request, s *yr.Service) {
	offer := headerValue(r.Header, "Upgrade")
	if offer == "" {
		return
	}
	losesBody := s.Command == "" && r.ContentLength != 0
	if losesBody || strings.EqualFold(offer, "h2c") || s.Interface == yr.InterfaceWSGI {
		delete(r.Header, "Upgrade")
	}
}

// rewriteForApp sets the path and headers that the application's server needs.
func (c *call) rewriteForApp(out, r *http.Request, app *services.App, prefix string) {
	h := out.Header
	client := headerValue(h, clientHeader)
	if client == "" { // forwarded by a node of an earlier version
		hops := headerValue(h, "X-Forwarded-For")
		client = hops[strings.LastIndexByte(hops, ' ')+1:]
	}
	delete(h, clientHeader)
	c.addIDHeaders(h)
	stripAffinity(out)
	delete(h, siteHeader)
	mount := prefix
	if r.Header[siteHeader] != nil || app.Command {
		mount = ""
		cutPrefix(out, prefix)
	}
	if root := rootOf(r, prefix); root != mount {
		h["X-Forwarded-Prefix"] = []string{root}
	}
	if !app.Command {
		h[appHeader] = []string{app.Secret + " " + mount + " " + client}
	}
	if app.Tracks {
		h[requestHeader] = []string{c.ID}
	}
}
