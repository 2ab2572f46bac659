package dashboard_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/gateway/dashboard"
	"yr/gateway/fanout"
	"yr/gateway/frontend"
	"yr/gateway/httpapi"
)

// site is a dashboard in front of an API that answers with the token it was given, if that is valid.
type site struct {
	*dashboard.Dashboard
	t     *testing.T
	valid map[string]bool
}

func open(t *testing.T, insecure bool) site {
	s := site{dashboard.New(dashboard.Options{IsCall: frontend.IsCall, URL: "http://127.0.0.1:9080", Insecure: insecure, Fan: fanout.New(fanout.Options{})}), t, map[string]bool{"ada": true, "bob": true}}
	s.Open(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		if !insecure && !s.valid[token] {
			w.WriteHeader(http.StatusUnauthorized)
		}
		io.WriteString(w, token) //nolint:gosec // no browser reads it
	}))
	return s
}

func ask(h http.Handler, method, path, body string, headers ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, "http://127.0.0.1:9080"+path, strings.NewReader(body)), httptest.NewRecorder()
	for i := 0; i < len(headers); i += 2 {
		if r.Header.Set(headers[i], headers[i+1]); headers[i] == "Host" {
			r.Host = headers[i+1]
		}
	}
	h.ServeHTTP(w, r)
	return w
}

func (s site) code(token string) string {
	var link httpapi.DashboardLink
	w := ask(http.HandlerFunc(s.MakeLink), "POST", httpapi.DashboardLinksPath, `{"token":"`+token+`"}`)
	require.NoError(s.t, json.Unmarshal(w.Body.Bytes(), &link))
	return strings.TrimPrefix(link.URL, "http://127.0.0.1:9080/#login=")
}

// logIn returns a session's token, empty if it is refused.
func (s site) logIn(with, secret string) string {
	var session dashboard.Session
	require.NoError(s.t, json.Unmarshal(ask(s, "POST", "/dashboard/session", `{"`+with+`":"`+secret+`"}`).Body.Bytes(), &session))
	return session.Token
}

// who returns the credential that reaches the API, empty if the request is refused.
func (s site) who(session string) string {
	if w := ask(s, "GET", "/yr/v1/nodes", "", "Authorization", "Bearer "+session); w.Code != http.StatusUnauthorized {
		return w.Body.String()
	}
	return ""
}

func TestALinkLogsInOnceWithTheRightsOfItsToken(t *testing.T) {
	s := open(t, false)
	code := s.code("ada")
	require.Empty(t, s.who(code), "a code is no session")
	require.Equal(t, "ada", s.who(s.logIn("code", code)))
	require.Empty(t, s.logIn("code", code))
	require.Empty(t, s.code("eve"))
	require.Empty(t, s.logIn("token", "eve"))
	require.Empty(t, s.logIn("token", ""))
	require.Empty(t, s.logIn("token", s.logIn("token", "ada")), "a session cannot prolong itself")
}

func TestLinksAndSessionsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, false)
		code, session := s.code("ada"), s.logIn("token", "ada")
		time.Sleep(httpapi.DashboardCodeLifetime)
		require.Empty(t, s.logIn("code", code))
		time.Sleep(dashboard.SessionLifetime - httpapi.DashboardCodeLifetime - time.Second)
		require.Equal(t, "ada", s.who(session))
		time.Sleep(time.Second)
		require.Empty(t, s.who(session))
	})
}

func TestRevokingATokenOrLoggingOutEndsOnlyThoseSessions(t *testing.T) {
	s := open(t, false)
	code, ada, bob, bobElsewhere := s.code("ada"), s.logIn("token", "ada"), s.logIn("token", "bob"), s.logIn("token", "bob")
	delete(s.valid, "ada")
	require.Empty(t, s.who(ada))
	require.Empty(t, s.logIn("code", code))
	ask(s, "DELETE", "/dashboard/session", "", "Authorization", "Bearer "+bob)
	require.Empty(t, s.who(bob))
	require.Equal(t, "bob", s.who(bobElsewhere))
}

func TestOneTokenCannotCrowdOutAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, false)
		ada, first := s.logIn("token", "ada"), s.logIn("token", "bob")
		for range 100 {
			require.Equal(t, "bob", s.who(first))
			time.Sleep(time.Second)
			s.logIn("token", "bob")
		}
		require.Empty(t, s.who(first))
		require.Equal(t, "ada", s.who(ada))
	})
}

func TestWhatThePortServesWithoutAnySecret(t *testing.T) {
	s := open(t, true)
	for _, row := range []struct {
		name, method, path string
		headers            []string
		want               int
	}{
		{"the page", "GET", "/", nil, 200},
		{"the API", "GET", "/actors", nil, 200},
		{"a change by curl", "POST", "/api/jobs/", nil, 200},
		{"a change by the page", "POST", "/api/jobs/", []string{"Origin", "http://127.0.0.1:9080"}, 200},
		{"a change from another port", "POST", "/api/jobs/", []string{"Origin", "http://127.0.0.1:8888"}, 403},
		{"a change from the same site", "POST", "/api/jobs/", []string{"Sec-Fetch-Site", "same-site"}, 403},
		{"another name for this machine", "GET", "/yr/v1/nodes", []string{"Host", "example.invalid:9080", "Authorization", "Bearer x"}, 403},
		{"an application", "GET", "/apps/shop/", nil, 404},
		{"a function", "POST", "/invocations/default/shop/price/", nil, 404},
		{"a function by its URN", "POST", "/serverless/v1/functions/urn/invocations", nil, 404},
		{"a function of a tenant that is named like a route", "POST", "/health/shop/price/", nil, 404},
	} {
		w := ask(s, row.method, row.path, "", row.headers...)
		require.Equal(t, row.want, w.Code, row.name)
		require.Contains(t, w.Header().Get("Content-Security-Policy"), "default-src 'none'", row.name)
		require.Equal(t, "nosniff", w.Header().Get("X-Content-Type-Options"), row.name)
		require.Empty(t, w.Header().Get("Access-Control-Allow-Origin"), row.name)
	}
}

func TestThePageIsUnder250KBCompressedAndIsCached(t *testing.T) {
	s, total := open(t, false), 0
	files, err := os.ReadDir("static")
	require.NoError(t, err)
	for _, f := range files {
		w := ask(s, "GET", "/"+f.Name(), "", "Accept-Encoding", "gzip")
		require.Equal(t, "gzip", w.Header().Get("Content-Encoding"), f.Name())
		require.NotEmpty(t, w.Header().Get("Content-Type"), f.Name())
		total += w.Body.Len()
		again := ask(s, "GET", "/"+f.Name(), "", "Accept-Encoding", "gzip", "If-None-Match", w.Header().Get("ETag"))
		require.Equal(t, http.StatusNotModified, again.Code)
	}
	t.Log(total, "bytes")
	require.Less(t, total, 250_000)
}
