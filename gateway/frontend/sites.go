package frontend

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"yr/pkg/yr"
)

// A request for an application's host name or port is rewritten to the application's path, which every node can route.

// siteHeader tells the owner of the queue that the application must not see the prefix of the path. Its value says how
// the client has reached the application.
const siteHeader = "X-Yr-Site"

const (
	atHost       = "1"
	atPort       = "port"   // followed by the number
	prefixHidden = "prefix" // see mustHidePrefix
)

type siteKey struct{}

// WithSites routes requests for an application's host to that application. Paths of registered functions take precedence over
// yr.AnyHost.
func (h *Handler) WithSites(next http.Handler) http.Handler {
	if h.Services == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := strings.TrimSuffix(strings.ToLower((&url.URL{Host: r.Host}).Hostname()), ".")
		site := h.Registry.Site(host)
		if site == nil {
			site = h.Registry.WildcardFor(host)
			if site == nil || h.namesFunction(r, site) {
				next.ServeHTTP(w, r)
				return
			}
		}
		next.ServeHTTP(w, routeToSite(r, site, atHost))
	})
}

// AtOwnPort turns a request at an application's port into a call of that application.
func AtOwnPort(r *http.Request, f *yr.Function) *http.Request {
	return routeToSite(r, f, atPort+strconv.Itoa(f.Service.Port))
}

func routeToSite(r *http.Request, f *yr.Function, reached string) *http.Request {
	u, _ := yr.ParseURN(f.URN)
	service, name := u.Service()
	prefix, at := appsPath+string(u.Tenant)+"@"+service+"/"+name, *r.URL
	at.Path, at.RawPath = prefix+r.URL.Path, prefix+r.URL.EscapedPath()
	r = r.WithContext(context.WithValue(r.Context(), siteKey{}, reached))
	r.URL = &at
	return r
}

// publicBelowAppsVariable is 1 in the environment of an application with host names that is also public below /apps/.
const publicBelowAppsVariable = "YR_PUBLIC_BELOW_APPS"

// isPublic reports whether a request needs no token. An application with host names is public only at those hosts.
func isPublic(r *http.Request, f *yr.Function) bool {
	if f == nil || !f.Service.Public {
		return false
	}
	return len(f.Hosts) == 0 || r.Context().Value(siteKey{}) == atHost || yr.IsOn(f.Environment[publicBelowAppsVariable])
}

// namesFunction reports whether the path names a function that the caller may call, or one of another tenant than the
// wildcard site's. The private functions of the site's tenant are not revealed to anonymous callers.
func (h *Handler) namesFunction(r *http.Request, site *yr.Function) bool {
	var u yr.URN
	if name, ok := invokedName(r); ok {
		u, _ = parseName(name)
	} else if strings.HasPrefix(r.URL.Path, appsPath) {
		u, _ = h.findApp(r)
	}
	f := h.Registry.Get(u.Draft())
	// These paths can mean only a call, also of a function that has just been undeployed. Others may be the site's pages.
	isSurelyCall := strings.HasPrefix(r.URL.Path, shortPath) || strings.HasPrefix(r.URL.Path, functionsPath) ||
		strings.HasPrefix(r.URL.Path, appsPath+string(u.Tenant)+"@")
	if u.Tenant != "" && (f != nil || isSurelyCall) {
		if own, _ := yr.ParseURN(site.URN); u.Tenant != own.Tenant {
			return true
		}
	}
	if r.Context().Value(anonymousKey{}) != nil {
		return isPublic(r, f)
	}
	return f != nil || strings.HasPrefix(r.URL.Path, ResultsPath)
}

// setSiteHeader sets siteHeader if the request was rewritten, and drops any value that the client sent.
func setSiteHeader(r *http.Request) {
	delete(r.Header, siteHeader)
	if reached, ok := r.Context().Value(siteKey{}).(string); ok {
		r.Header[siteHeader] = []string{reached}
	}
}
