package rest_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/gateway/dashboard/rest"
)

func TestPromQLIsPassedToTheConfiguredServer(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"path":%q,"query":%q}`, r.URL.Path, r.URL.Query().Get("query")) //nolint:gosec // no browser reads it
	}))
	defer server.Close()
	query := func(p rest.Prometheus) *httptest.ResponseRecorder {
		mux, w := http.NewServeMux(), httptest.NewRecorder()
		rest.Handler{Prometheus: p}.Register(mux)
		mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/api/v1/prometheus/query?query=a%2Bb", nil))
		return w
	}
	configured := rest.Prometheus{
		Address: server.Listener.Addr().String(),
		TLS:     func() (*tls.Config, error) { return server.Client().Transport.(*http.Transport).TLSClientConfig, nil },
	}
	require.JSONEq(t, `{"path":"/api/v1/query","query":"a+b"}`, query(configured).Body.String())
	require.Equal(t, http.StatusNotImplemented, query(rest.Prometheus{}).Code)
	server.Close()
	require.Contains(t, query(configured).Body.String(), `"code":3000`)
}
