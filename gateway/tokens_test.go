package gateway

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable/engine"
	"yr/pkg/tokens"
)

func TestWhereATenantsTokenCounts(t *testing.T) {
	issued, err := tokens.New(tokens.Options{Records: memory(t), Secret: "x"}).Create(t.Context(), tokens.Request{Tenant: "a", Role: tokens.User})
	require.NoError(t, err)
	const call, cookie = "POST /invocations/a/b/c/", "Cookie: a=1; iam_token=TOKEN; b=2"
	for _, row := range []struct {
		request string
		headers []string
		counts  bool
		left    string // what users' code still sees
	}{
		{call, []string{"X-Auth: TOKEN", "Authorization: Bearer eyJ.of.theirs"}, true, "Bearer eyJ.of.theirs"},
		{call, []string{"Authorization: bearer TOKEN", "X-Auth: theirs"}, true, "theirs"},
		{call + "?z=%7e&token=TOKEN&a", nil, true, "?z=%7e&a"},
		{call + "?token=theirs", nil, false, "?token=theirs"},
		{"GET /apps/b/c/ws", []string{"Sec-WebSocket-Protocol: chat, TOKEN"}, true, "[chat]"},
		{call, []string{cookie}, true, "a=1; b=2"},
		{call, []string{cookie, "Origin: http://example.com", "Sec-Fetch-Site: same-origin"}, true, ""},
		{"GET /apps/b/c/", []string{cookie, "Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: navigate"}, true, ""},
		{call, []string{cookie, "Origin: http://other.example"}, false, ""},
		{call, []string{cookie, "Origin: null"}, false, ""},
		{call, []string{cookie, "Sec-Fetch-Site: same-site", "Sec-Fetch-Mode: navigate"}, false, ""},
		{"GET /apps/b/c/ws", []string{cookie, "Origin: http://other.example"}, false, ""},
		{"POST /api/jobs", []string{cookie, "Sec-Fetch-Site: same-origin"}, false, ""},
		{"GET /yr/v1/jobs", []string{cookie}, false, ""},
	} {
		method, target, _ := strings.Cut(strings.Replace(row.request, "TOKEN", issued.Text, 1), " ")
		r := httptest.NewRequest(method, target, nil)
		for _, header := range row.headers {
			name, value, _ := strings.Cut(header, ": ")
			r.Header.Set(name, strings.Replace(value, "TOKEN", issued.Text, 1))
		}
		got := takeTenantTokens(httptest.NewRecorder(), r).choose(r, false)
		require.Equal(t, row.counts, got == issued.Text, row)
		left := fmt.Sprint(r.URL, r.RequestURI, r.Header)
		require.NotContains(t, left, issued.Text, row)
		require.Contains(t, left, row.left, row)
	}
}

func TestTheTenantHeaderIsNeverHopByHop(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/apps/b/c/", nil)
	r.Header["Connection"] = []string{"Upgrade", "close, x-tenant-id"}
	keepTenantHeader(r)
	require.Equal(t, []string{"Upgrade,close"}, r.Header["Connection"])
}

func BenchmarkACallWithoutATenantsToken(b *testing.B) {
	r, w := httptest.NewRequest(http.MethodPost, "/invocations/a/b/c/", nil), httptest.NewRecorder()
	for b.Loop() {
		takeTenantTokens(w, r).choose(r, true)
	}
}

func TestARouteWithoutARuleIsForAdministrators(t *testing.T) {
	g := &Gateway{mux: http.NewServeMux()}
	g.mux.Handle("POST /yr/v1/forgotten/{id}", http.NotFoundHandler())
	rule := g.ruleOf(httptest.NewRequest(http.MethodPost, "/yr/v1/forgotten/1", nil))
	require.ErrorContains(t, rule.audience.admit(tokens.Developer, "use it"), "needs the cluster's token")
	require.True(t, rule.changes)
	require.Equal(t, []string{"POST /yr/v1/forgotten/{id}"}, patternsOf(g.mux))
}

func TestTheTable(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range table() {
		for pattern := range strings.SplitSeq(r.pattern, ", ") {
			require.False(t, seen[pattern], "%s has two rows", pattern)
			seen[pattern] = true
		}
		require.Equal(t, r.audience == admin, r.scope.name == "", "%s: exactly the routes of tenants have a scope", r.pattern)
	}
}

func memory(t testing.TB) *engine.Memory {
	records := engine.NewMemory()
	require.NoError(t, records.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, records.Close(context.Background())) })
	return records
}
