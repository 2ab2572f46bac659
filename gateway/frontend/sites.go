package frontend

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"yr/pkg/yr"
)

// Virtual hosts. A request for an application's host name is rewritten to the application's path, which every node can route.

// siteHeader tells the owner of the queue that the path was rewritten.
const siteHeader = "X-Yr-Site"

type siteKey struct{}

// WithSites routes requests for an application's host to that application. Paths of registered functions take precedence over
// yr.AnyHost.
func (h *Handler) WithSites(next http.Handler) http.Handler {
	if h.Services == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		site := h.Registry.Site(strings.TrimSuffix(strings.ToLower((&url.URL{Host: r.Host}).Hostname()), "."))
		if site == nil {
			site = h.Registry.Site(yr.AnyHost)
			if site == nil || h.namesFunction(r) {
				next.ServeHTTP(w, r)
				return
			}
		}
		u, _ := yr.ParseURN(site.URN)
		service, name := u.Service()
		prefix, at := appsPath+string(u.Tenant)+"@"+service+"/"+name, *r.URL
		at.Path, at.RawPath = prefix+r.URL.Path, prefix+r.URL.EscapedPath()
		r = r.WithContext(context.WithValue(r.Context(), siteKey{}, true))
		r.URL = &at
		next.ServeHTTP(w, r)
	})
}

// namesFunction reports whether the path names a function that the caller may call. Private functions are not revealed to
// anonymous callers.
func (h *Handler) namesFunction(r *http.Request) bool {
	var u yr.URN
	if name, ok := invokedName(r); ok {
		u, _ = parseName(name)
	} else if strings.HasPrefix(r.URL.Path, appsPath) {
		u, _ = h.findApp(r)
	}
	f := h.Registry.Get(u.Draft())
	if r.Context().Value(anonymousKey{}) != nil {
		return f != nil && f.Service.Public
	}
	return f != nil || strings.HasPrefix(r.URL.Path, ResultsPath)
}

// setSiteHeader sets siteHeader if the request was rewritten, and drops any value that the client sent.
func setSiteHeader(r *http.Request) {
	delete(r.Header, siteHeader)
	if r.Context().Value(siteKey{}) != nil {
		r.Header.Set(siteHeader, "1")
	}
}

// cutPrefix removes the application's prefix from the path.
func cutPrefix(out *http.Request, prefix string) {
	delete(out.Header, siteHeader)
	out.URL.Path, out.URL.RawPath = strings.TrimPrefix(out.URL.Path, prefix), strings.TrimPrefix(out.URL.RawPath, prefix)
}
