package frontend

// Decides whether an application sees its /apps/ prefix.
//
// Frameworks remove a prefix for their routes, but not from the path that middleware reads. So a check that guards
// /admin at the application's own port or host would miss /apps/shop/admin.

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// showPrefixVariable is 1 in the environment of an application that needs its prefix to build links.
const showPrefixVariable = "YR_SHOW_PREFIX"

// mustHidePrefix reports whether a request below /apps/ must look to the application like a request at its root. That
// holds for every caller of a public application, and otherwise for callers who could not replace the application.
func mustHidePrefix(r *http.Request, f *yr.Function) bool {
	if f.Service.Command != "" { // the path that a command gets never has the prefix
		return false
	}
	if yr.IsOn(f.Environment[showPrefixVariable]) {
		return false
	}
	role := httpapi.Caller(r.Context()).Role
	mayDeploy := role == tokens.Admin || role == tokens.Developer
	if f.Service.Port != 0 {
		return f.Service.Public || !mayDeploy
	}
	return len(f.Hosts) > 0 && !mayDeploy
}

// rootOf is the path under which the client sees the application.
func rootOf(r *http.Request, prefix string) string {
	if site := headerValue(r.Header, siteHeader); site != "" && site != prefixHidden {
		return ""
	}
	return prefix
}

// cutPrefix removes the application's prefix from the path.
func cutPrefix(out *http.Request, prefix string) {
	out.URL.Path = cmp.Or(strings.TrimPrefix(out.URL.Path, prefix), "/")
	out.URL.RawPath = strings.TrimPrefix(out.URL.RawPath, prefix)
}

// restorePrefix adds a hidden prefix to a redirect within the application.
func restorePrefix(h http.Header, r *http.Request, prefix string) {
	if headerValue(r.Header, siteHeader) != prefixHidden {
		return
	}
	to, err := url.Parse(headerValue(h, "Location"))
	if err != nil || to.Host != "" && to.Host != r.Host {
		return
	}
	if strings.HasPrefix(to.Path, "/") && !strings.HasPrefix(to.Path, appsPath) {
		to.Path, to.RawPath = prefix+to.Path, prefix+to.EscapedPath()
		h.Set("Location", to.String())
	}
}
