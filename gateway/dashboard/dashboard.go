// Package dashboard serves the web dashboard: its embedded page, its logins, and the JSON API behind them.
//
// Users' applications are never served at this origin, and no cookie is used, because browsers send
// cookies to every port of a host. The page's source is in web, and scripts/dashboard.sh builds static from it.
package dashboard

import (
	"context"
	"encoding/json"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

const (
	sessionPath = "/dashboard/session"

	pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
	dataPolicy = "default-src 'none'; frame-ancestors 'none'; sandbox"
)

// apiPrefixes are the routes that the dashboard's port passes on.
var apiPrefixes = []string{"/yr/v1/", "/actors/", "/api/", "/health/"}

// Options of a Dashboard.
type Options struct {
	URL      string // where this node serves it; empty if it does not
	Insecure bool   // the API asks for no token
	Fan      *fanout.Fan
	IsCall   func(*http.Request) bool // the request is for user code, which this port never serves
}

// Dashboard is the handler of the dashboard's port.
type Dashboard struct {
	options         Options
	codes, sessions *grants

	opened chan struct{} // closed when api is set
	api    http.Handler
}

// New returns a Dashboard.
func New(o Options) *Dashboard {
	return &Dashboard{options: o, codes: newGrants(httpapi.DashboardCodeLifetime), sessions: newGrants(SessionLifetime), opened: make(chan struct{})}
}

// Open sets the node's authenticated API handler. New cannot take that handler, because it includes Locate and MakeLink. Requests
// that arrive before Open wait.
func (d *Dashboard) Open(api http.Handler) {
	d.api = api
	close(d.opened)
}

func (d *Dashboard) serveAPI(w http.ResponseWriter, r *http.Request) {
	select {
	case <-d.opened:
		d.api.ServeHTTP(w, r)
	case <-r.Context().Done():
		httpapi.Fail(w, yr.E("dashboard", yr.Communication, "the node has not finished starting"))
	}
}

// Session is a browser's bearer token. It is accepted only at the dashboard that issued it.
type Session struct {
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
}

// ServeHTTP implements http.Handler.
func (d *Dashboard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", dataPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	if reason := d.checkOrigin(r); reason != "" {
		httpapi.Write(w, http.StatusForbidden, httpapi.Error{Code: yr.Unauthorized, Message: reason})
		return
	}
	switch {
	case r.URL.Path == sessionPath && r.Method == http.MethodPost:
		withLogin(d.logIn).ServeHTTP(w, r)
	case r.URL.Path == sessionPath && r.Method == http.MethodDelete:
		d.sessions.take(bearer(r))
		httpapi.JSON(w, struct{}{})
	case isAPI(r) && !d.options.IsCall(r):
		d.serveWithSession(w, r)
	case !serveStatic(w, r):
		httpapi.Write(w, http.StatusNotFound, httpapi.Error{
			Code: yr.ParamInvalid, Message: "this port serves only the dashboard and the API; functions and web applications are at the frontend's port, see `yr status`",
		})
	}
}

// checkOrigin returns why a request is rejected, or "". It keeps other sites from using a browser on routes that need no token.
func (d *Dashboard) checkOrigin(r *http.Request) string {
	if d.options.Insecure && !isOwnHost(r.Host) {
		return "with --insecure the dashboard answers only under an IP address, localhost or the machine's host name"
	}
	// A browser adds Authorization to a request of another origin only after a preflight, which is never granted.
	if bearer(r) == "" && r.URL.Path != sessionPath && new(http.CrossOriginProtection).Check(r) != nil {
		return "a page of another origin may not use the dashboard's API"
	}
	return ""
}

// isOwnHost rules out DNS rebinding: the owner of a domain can point it at this machine.
func isOwnHost(hostPort string) bool {
	host := (&url.URL{Host: hostPort}).Hostname()
	own, _ := os.Hostname()
	_, err := netip.ParseAddr(host)
	return err == nil || host == "localhost" || strings.EqualFold(host, own)
}

func isAPI(r *http.Request) bool {
	return slices.ContainsFunc(apiPrefixes, func(p string) bool { return strings.HasPrefix(r.URL.Path+"/", p) })
}

// serveWithSession replaces a session's token by the credential it stands for, so the API checks that credential on every request.
func (d *Dashboard) serveWithSession(w http.ResponseWriter, r *http.Request) {
	if token := bearer(r); strings.HasPrefix(token, grantPrefix) {
		g, ok := d.sessions.find(token)
		if !ok {
			httpapi.Fail(w, yr.E("dashboard", yr.Unauthorized, "this login has ended; `yr dashboard` prints a new link"))
			return
		}
		ctx, cancel := context.WithDeadline(r.Context(), g.expires)
		defer cancel()
		r = r.Clone(ctx)
		r.Header.Set("Authorization", "Bearer "+g.credential)
	}
	d.serveAPI(w, r)
}

func (d *Dashboard) logIn(r *http.Request, l httpapi.DashboardLogin) (Session, error) {
	if l.Code != "" {
		g, ok := d.codes.take(l.Code)
		if !ok {
			return Session{}, yr.E("log in", yr.Unauthorized, "this link was already used or has expired; `yr dashboard` prints a new one")
		}
		l.Token = g.credential
	}
	if err := d.verify(r.Context(), l.Token); err != nil {
		return Session{}, err
	}
	token, expires, err := d.sessions.add(l.Token)
	return Session{token, expires}, err
}

// verify asks the API whether it accepts a token.
func (d *Dashboard) verify(ctx context.Context, token string) error {
	// Drop the values of ctx, which identify the connection's user: only the token must count.
	bare, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	r, err := http.NewRequestWithContext(bare, http.MethodGet, "/yr/v1/whoami", http.NoBody)
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+token)
	w := httpapi.NewRecorder()
	d.serveAPI(w, r)
	switch {
	case w.Status == http.StatusUnauthorized:
		return yr.E("log in", yr.Unauthorized, "the token is wrong, has expired or was revoked")
	case w.Status >= http.StatusInternalServerError:
		return yr.E("log in", yr.Communication, "the token cannot be checked at the moment; try again in a few seconds")
	}
	return nil
}

// withLogin returns a handler for requests whose body is a Login.
func withLogin[T any](handle func(*http.Request, httpapi.DashboardLogin) (T, error)) http.Handler {
	const maxLogin = 16 << 10
	return http.MaxBytesHandler(httpapi.JSONHandler(func(r *http.Request) (any, error) {
		var l httpapi.DashboardLogin
		if err := json.NewDecoder(r.Body).Decode(&l); err != nil {
			return nil, yr.E("log in", yr.ParamInvalid, `the body is not {"token": TOKEN}: %v`, err)
		}
		return handle(r, l)
	}), maxLogin)
}

func bearer(r *http.Request) string {
	if token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
		return token
	}
	return ""
}
