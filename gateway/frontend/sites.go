package frontend

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"yr/pkg/yr"
)

// A request for a host name becomes one for its application's path, which every node understands.

// siteHeader tells the node with the queue that the visitor has not seen that path.
const siteHeader = "X-Yr-Site"

type siteKey struct{}

// WithSites leads requests for the hosts of applications to them. Under yr.AnyHost the paths of registered functions stay theirs.
func (d *Door) WithSites(next http.Handler) http.Handler {
	if d.Services == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		site := d.Registry.Site(strings.TrimSuffix(strings.ToLower((&url.URL{Host: r.Host}).Hostname()), "."))
		if site == nil {
			if site = d.Registry.Site(yr.AnyHost); site == nil || d.namesFunction(r) {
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

// namesFunction counts only those that the caller may call: without a token nobody learns which others there are.
func (d *Door) namesFunction(r *http.Request) bool {
	var u yr.URN
	if name, ok := invoked(r); ok {
		u, _ = parseName(name)
	} else if strings.HasPrefix(r.URL.Path, appsPath) {
		u, _ = d.findApp(r)
	}
	f := d.Registry.Get(u.Draft())
	if r.Context().Value(anonymousKey{}) != nil {
		return f != nil && f.Service.Public
	}
	return f != nil || strings.HasPrefix(r.URL.Path, resultsPath)
}

// noteSite says in the header whether a request came for a host name, whatever the visitor has said.
func noteSite(r *http.Request) {
	if delete(r.Header, siteHeader); r.Context().Value(siteKey{}) != nil {
		r.Header.Set(siteHeader, "1")
	}
}

// cutPrefix gives a request the path that its visitor has asked for.
func cutPrefix(out *http.Request, prefix string) {
	delete(out.Header, siteHeader)
	out.URL.Path, out.URL.RawPath = strings.TrimPrefix(out.URL.Path, prefix), strings.TrimPrefix(out.URL.RawPath, prefix)
}
