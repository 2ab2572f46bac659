package frontend

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"yr/pkg/yr"
	"yr/workloads/services"
)

// appHeader brings the server of an application its secret, the path that the application is at, and the client's address.
const appHeader = "X-Yr-App"

// requestHeader brings it the ID by which it is asked whether it has finished the request.
const requestHeader = "X-Yr-Request"

// livenessTimeout is the least time that an application gets to show that it still runs.
const livenessTimeout = 10 * time.Second

// visit passes a request to a web application.
func (d *Door) visit(w http.ResponseWriter, r *http.Request) {
	c := begin(r)
	c.app, c.LongLived = true, isWebSocket(r.Header)
	var prefix string
	c.asked, prefix = d.findApp(r)
	if _, passed := r.Header[forwardedHeader]; !passed {
		d.noteClient(r)
		noteSite(r)
	}
	answered, err := d.forward(w, r, c)
	if answered {
		return
	}
	if err == nil {
		err = d.prepare(r, c)
	}
	if errors.Is(err, badCookie) {
		setCookie(w.Header(), r, rootOf(r, prefix), "")
	}
	if err != nil {
		d.refuse(w, c, err)
		return
	}
	instance := ""
	defer func() { d.observe(c, instance, err) }() // an answer that breaks off is a panic
	body, small := readSmall(w, r)
	err = d.Services.WithApp(r.Context(), &c.Request, func(app *services.App) (bool, error) {
		instance = app.Instance
		return d.passToApp(r, c, app, prefix, func(ctx context.Context, to hop) error {
			if small && app.Local() && !app.Command {
				if err := d.passSmall(ctx, w, r, to, app, body); !errors.Is(err, errStale) {
					return err
				}
			}
			return d.pass(ctx, w, r, to)
		})
	})
	if err != nil {
		c.fail(w, err)
	}
}

// findApp reads /apps/[TENANT@]SERVICE/NAME, or /apps/NAME for the service default; a :VERSION may follow the name.
// X-Tenant-Id is the application's own header, unless the tenant that it names has something at that path.
func (d *Door) findApp(r *http.Request) (u yr.URN, prefix string) {
	one, rest, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, appsPath), "/")
	two, _, _ := strings.Cut(rest, "/")
	long := appsPath + one + "/" + two
	if at := strings.LastIndexByte(one, '@'); at > 0 && two != "" {
		return urnOf(yr.Tenant(one[:at]), one[at+1:], two), long
	}
	for _, tenant := range [...]yr.Tenant{tenantOf(r), yr.DefaultTenant} {
		if u = urnOf(tenant, one, two); d.Registry.Get(u.Draft()) != nil {
			return u, long
		}
		if u = urnOf(tenant, "default", one); d.Registry.Get(u.Draft()) != nil {
			return u, appsPath + one
		}
	}
	if two == "" { // another node may just have registered it
		return urnOf(tenantOf(r), "default", one), appsPath + one
	}
	return urnOf(tenantOf(r), one, two), long
}

// identifyBeside is identify, but an X-Request-Id that the visitor or the application has given stays.
func (c *call) identifyBeside(h http.Header) {
	own := h["X-Request-Id"]
	if c.identify(h); own != nil {
		h["X-Request-Id"] = own
	}
}

type appKey struct{}

func dialApp(ctx context.Context, _ string) (net.Conn, error) {
	return ctx.Value(appKey{}).(*services.App).Dial(ctx)
}

// rootOf is the path under which the visitor sees the application.
func rootOf(r *http.Request, prefix string) string {
	if _, site := r.Header[siteHeader]; site {
		return ""
	}
	return prefix
}

// passToApp gives an application the function's timeout to begin its answer, and any time to finish it. It returns
// when the application has finished the request, even if the visitor has left before.
func (d *Door) passToApp(r *http.Request, c *call, app *services.App, prefix string, pass func(context.Context, hop) error) (reached bool, err error) {
	visitor, answering, root := r.Context(), false, rootOf(r, prefix)
	if app.Command { // only its answer says that it has finished
		visitor = context.WithoutCancel(visitor)
	}
	ctx, cancel := context.WithCancelCause(context.WithValue(visitor, appKey{}, app))
	defer cancel(nil)
	defer context.AfterFunc(app.Ctx, func() { cancel(errors.New("its process has ended")) })()
	limit, began := time.Duration(c.Function.Service.Timeout)*time.Second, time.Now()
	timeout := time.AfterFunc(limit, func() { cancel(services.Timeout) })
	defer timeout.Stop()
	timedOut := func() error {
		return services.Timeout.Errorf("%s did not begin to answer within its timeout of %v; its instance is replaced", c.URN, limit)
	}
	whole := false
	defer func() { // an answer that breaks off is a panic
		if answering && !whole && app.Tracks && !app.Finish(c.ID, limit) && !app.Finish("", livenessTimeout) {
			app.Discard()
		}
	}()
	err = pass(ctx, hop{
		over: d.apps, host: app.Socket,
		send: func(out *http.Request) { c.address(out, app, prefix, root) },
		answer: func(said *http.Response) error {
			if timeout.Stop(); app.Command {
				context.AfterFunc(r.Context(), func() { cancel(nil) })
			}
			c.status, answering = said.StatusCode, true
			c.identifyBeside(said.Header)
			c.showAffinity(said.Header, r, app, root)
			return nil
		},
	})
	switch whole = true; {
	case err == nil:
		return true, nil
	case errors.Is(context.Cause(ctx), services.Timeout):
		return true, timedOut()
	case r.Context().Err() == nil:
		return !errors.Is(err, errNotReached), services.Lost.Errorf("%s gave no answer, and the request may have run: %v. See `yr logs %s`", c.URN, err, app.Instance)
	case app.Tracks && !app.Finish(c.ID, limit-time.Since(began)):
		return true, timedOut()
	}
	return true, services.CallerGone.Errorf("the caller has gone")
}

// address gives a request what the application's server needs to know.
func (c *call) address(out *http.Request, app *services.App, prefix, root string) {
	h := out.Header
	client := first(h, clientHeader)
	if client == "" { // a node of an earlier version has passed it on
		hops := first(h, "X-Forwarded-For")
		client = hops[strings.LastIndexByte(hops, ' ')+1:]
	}
	delete(h, clientHeader)
	c.identifyBeside(h)
	if hideAffinity(h); root == "" || app.Command {
		cutPrefix(out, prefix)
	}
	if !app.Command {
		h[appHeader] = []string{app.Secret + " " + root + " " + client}
	} else if root != "" {
		h["X-Forwarded-Prefix"] = []string{root}
	}
	if app.Tracks {
		h[requestHeader] = []string{c.ID}
	}
}
