package sandboxes

// Requests for published ports. Routing cleans a path and authorization rewrites a query, so both are set aside first.

import (
	"context"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/tokens"
)

var portURL = regexp.MustCompile(`^((?:/direct)?/(sb-[a-z0-9-]*[0-9a-f]{16})(?:/ports)?/(\d+))(?:/(.*))?$`)

type portRequestKey struct{}

// portRequest has the parts of a request as its client has sent them, without yr's tokens.
type portRequest struct {
	prefix, path, query string // all escaped
	host                string
	tenant              []string // the header X-Tenant-Id
	// fromProgram is false if a browser may have added the cookies and passwords of other pages on the node's origin.
	fromProgram bool
}

func setAsidePortRequest(r *http.Request) *http.Request {
	match := portURL.FindStringSubmatch(r.URL.EscapedPath())
	if match == nil {
		return r
	}
	var ours, theirs []string
	for parameter := range strings.SplitSeq(r.URL.RawQuery, "&") {
		if token, ok := strings.CutPrefix(parameter, "token="); ok && tokens.Is(token) {
			ours = append(ours, parameter)
		} else {
			theirs = append(theirs, parameter)
		}
	}
	r.URL.Path, r.URL.RawPath = DirectPrefix+match[2]+"/ports/"+match[3]+"/", ""
	r.URL.RawQuery = strings.Join(ours, "&")
	return r.WithContext(context.WithValue(r.Context(), portRequestKey{}, &portRequest{
		prefix: match[1], path: "/" + match[4], query: strings.Join(theirs, "&"), host: r.Host, tenant: r.Header["X-Tenant-Id"],
		fromProgram: r.Header.Get("X-Auth") != "" && !strings.HasPrefix(r.UserAgent(), "Mozilla/"),
	}))
}

// restore makes the outgoing request that of the client. Authorization has removed the tokens of tenants.
func (q *portRequest) restore(p *httputil.ProxyRequest, clusterTokens []string) {
	u, header := p.Out.URL, p.Out.Header
	u.Path, _ = url.PathUnescape(q.path) // it has come from EscapedPath
	u.RawPath, u.RawQuery = q.path, q.query
	header["X-Tenant-Id"] = q.tenant
	header.Set("X-Forwarded-Prefix", q.prefix)
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
		header[name] = p.In.Header[name]
	}
	user, password, _ := p.In.BasicAuth()
	for _, name := range []string{"Authorization", "Cookie"} {
		value := p.In.Header.Get(name)
		revealsToken := slices.ContainsFunc(clusterTokens, func(token string) bool {
			return token != "" && strings.Contains(value+user+password, token)
		})
		if q.fromProgram && value != "" && !revealsToken {
			header.Set(name, value)
		}
	}
}

// keepRedirect makes a redirect to the application's own root stay below the port's prefix.
func (q *portRequest) keepRedirect(header http.Header) {
	location := strings.TrimPrefix(header.Get("Location"), "http://"+q.host)
	if strings.HasPrefix(location, "/") && !strings.HasPrefix(location, "//") && !strings.HasPrefix(location, q.prefix) {
		header.Set("Location", q.prefix+location)
	}
}
