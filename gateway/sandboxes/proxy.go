package sandboxes

import (
	"bufio"
	"io"
	"net/http"
	"net/http/httputil"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/gateway/httpapi"
	core "yr/pkg/yr"
	"yr/workloads/sandboxes"
)

// Requests that are passed into a sandbox: to its guest, or to a published port.

// The routes that are passed on.
const (
	DirectPrefix = "/direct/"
	TerminalPath = "/terminal/ws"
	PortPattern  = DirectPrefix + "{id}/ports/{port}/{path...}"
)

// GuestPatterns are the routes of actions and files.
var GuestPatterns = []string{
	"POST /direct/{id}/invoke", "POST /direct/{id}/upload", "GET /direct/{id}/upload/status", "POST /direct/{id}/upload/commit", "GET /direct/{id}/download",
}

// PortMethods are the methods that reach a published port.
var PortMethods = []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions}

// Normalize adapts two of the client's URLs before they are authorized. That of a port has no fixed prefix, and that of
// a terminal names the default tenant whatever the token's is.
func Normalize(r *http.Request) *http.Request {
	if u := r.URL; strings.HasPrefix(u.Path, "/sb-") || strings.HasPrefix(u.Path, DirectPrefix) {
		return setAsidePortRequest(r)
	} else if u.Path == TerminalPath {
		u.RawQuery = strings.Replace(u.RawQuery, "&tenant_id=default&", "&", 1)
	}
	return r
}

// passiveAction matches the requests that are no reason to resume a sandbox. Clients send them by themselves.
var passiveAction = regexp.MustCompile(`^\{"action": ?"(shell\.close|keepalive)"`)

func isPassive(r *http.Request) bool {
	body := bufio.NewReader(r.Body)
	start, _ := body.Peek(len(`{"action": "shell.close"`))
	r.Body = io.NopCloser(body)
	return passiveAction.Match(start)
}

func (h Handler) registerProxies(mux *http.ServeMux) {
	for _, pattern := range GuestPatterns {
		_, path, _ := strings.Cut(pattern, "{id}")
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { h.proxy(w, r, r.PathValue("id"), path) })
	}
	for _, method := range PortMethods {
		mux.HandleFunc(method+" "+PortPattern, func(w http.ResponseWriter, r *http.Request) {
			h.proxy(w, r, r.PathValue("id"), "/"+r.PathValue("path"))
		})
	}
	mux.HandleFunc("GET "+TerminalPath, func(w http.ResponseWriter, r *http.Request) {
		h.proxy(w, r, r.URL.Query().Get("instance"), "/terminal")
	})
}

// target finds a request's sandbox, and its published port if it names one.
func (h Handler) target(r *http.Request, id string, passive bool) (*sandboxes.Sandbox, int, error) {
	client, err := h.Client(r.Context(), httpapi.HeaderTenant(r))
	if err != nil {
		return nil, 0, err
	}
	if passive {
		box, err := h.service(r, client).FindRunning(r.Context(), id)
		return box, 0, err
	}
	box, err := h.service(r, client).Find(r.Context(), id)
	if err != nil || r.PathValue("port") == "" {
		return box, 0, err
	}
	port, malformed := strconv.ParseUint(r.PathValue("port"), 10, 16)
	d, err := h.service(r, client).Describe(r.Context(), box)
	if err == nil && (malformed != nil || !slices.Contains(d.Spec.Ports, uint16(port))) {
		err = invalid("port %.10s is not published; name it when you create the sandbox", r.PathValue("port"))
	}
	return box, int(port), err
}

func (h Handler) proxy(w http.ResponseWriter, r *http.Request, id, path string) {
	published, _ := r.Context().Value(portRequestKey{}).(*portRequest)
	passive := r.Pattern == GuestPatterns[0] && isPassive(r)
	box, port, err := h.target(r, id, passive)
	if passive && core.CodeOf(err) == core.InstanceNotFound {
		httpapi.JSON(w, object{})
		return
	}
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // an upload may take long
	(&httputil.ReverseProxy{
		Transport: box.Transport(port),
		Rewrite: func(p *httputil.ProxyRequest) {
			u := p.Out.URL
			u.Scheme, u.Host, u.Path, u.RawPath = "http", "sandbox", path, ""
			for _, name := range []string{"Authorization", "X-Auth", "Cookie"} {
				p.Out.Header.Del(name)
			}
			if published != nil {
				published.restore(p, h.Ring().All())
			}
		},
		ModifyResponse: func(response *http.Response) error { // a sandbox's pages must not act for the node's origin
			response.Header.Add("Content-Security-Policy", "sandbox allow-scripts allow-forms")
			if published == nil || !published.fromProgram {
				response.Header.Del("Set-Cookie")
			}
			if published != nil {
				published.keepRedirect(response.Header)
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			httpapi.Fail(w, core.Wrap("sandbox "+id, core.CodeOf(err), err))
		},
	}).ServeHTTP(w, r)
}
