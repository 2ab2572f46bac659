package frontend

import (
	"cmp"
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

// visit passes a request to a web application.
func (d *Door) visit(w http.ResponseWriter, r *http.Request) {
	c := begin(r)
	c.app = true
	var prefix string
	c.asked, prefix = d.findApp(r)
	if _, passed := r.Header[forwardedHeader]; !passed {
		noteClient(r)
		noteSite(r)
	}
	answered, err := d.forward(w, r, c)
	if answered {
		return
	}
	if err == nil {
		err = d.prepare(r, c)
	}
	if err != nil {
		d.refuse(w, c, err)
		return
	}
	instance := ""
	defer func() { d.observe(c, instance, err) }() // an answer that breaks off is a panic
	body, small := readSmall(w, r)
	err = d.Services.Visit(r.Context(), &c.Request, func(app *services.App) (bool, error) {
		instance = app.Instance
		return d.passToApp(r, c, app, prefix, func(ctx context.Context, to hop) error {
			if small && app.Local() {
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

// noteClient says in the usual headers who asks, and how.
func noteClient(r *http.Request) {
	client, _, _ := net.SplitHostPort(r.RemoteAddr)
	r.Header.Set("X-Forwarded-For", strings.Join(append(r.Header["X-Forwarded-For"], cmp.Or(client, "127.0.0.1")), ", "))
	if r.TLS != nil {
		r.Header.Set("X-Forwarded-Proto", "https")
	}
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

// passToApp gives an application the function's timeout to begin its answer, and any time to finish it.
func (d *Door) passToApp(r *http.Request, c *call, app *services.App, prefix string, pass func(context.Context, hop) error) (reached bool, err error) {
	ctx, cancel := context.WithCancelCause(context.WithValue(r.Context(), appKey{}, app))
	defer cancel(nil)
	defer context.AfterFunc(app.Life, func() { cancel(errors.New("its process has ended")) })()
	limit := time.Duration(c.Function.Service.Timeout) * time.Second
	timeout := time.AfterFunc(limit, func() { cancel(services.Timeout) })
	defer timeout.Stop()
	err = pass(ctx, hop{
		over: d.apps, host: app.Socket,
		send: func(out *http.Request) {
			clients := first(r.Header, "X-Forwarded-For")
			c.identifyBeside(out.Header)
			root := prefix
			if _, site := r.Header[siteHeader]; site {
				root = ""
				cutPrefix(out, prefix)
			}
			out.Header[appHeader] = []string{app.Secret + " " + root + " " + clients[strings.LastIndexByte(clients, ' ')+1:]}
		},
		answer: func(said *http.Response) error {
			timeout.Stop()
			c.status = said.StatusCode
			c.identifyBeside(said.Header)
			return nil
		},
	})
	switch {
	case err == nil:
		return true, nil
	case r.Context().Err() != nil:
		return true, services.CallerGone.Errorf("the caller has gone")
	case errors.Is(context.Cause(ctx), services.Timeout):
		return true, services.Timeout.Errorf("%s did not begin to answer within its timeout of %v; its instance is replaced", c.URN, limit)
	}
	return !errors.Is(err, errNotReached), services.Lost.Errorf("%s gave no answer, and the request may have run: %v. See `yr logs %s`", c.URN, err, app.Instance)
}
