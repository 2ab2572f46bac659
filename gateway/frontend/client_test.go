package frontend

import (
	"net/http"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyTrustedProxiesNameTheVisitor(t *testing.T) {
	proxies := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	for _, c := range []struct {
		trusted            []netip.Prefix
		peer, said         string
		client, keptScheme string
	}{
		{nil, "10.0.0.1", "192.0.2.7", "10.0.0.1", "https"},
		{proxies, "10.0.0.1", "192.0.2.7", "192.0.2.7", "https"},
		{proxies, "10.0.0.1", "192.0.2.1, 192.0.2.7, 10.0.0.2", "192.0.2.7", "https"},
		{proxies, "10.0.0.1", "unknown", "10.0.0.1", "https"},
		{proxies, "192.0.2.9", "192.0.2.7", "192.0.2.9", ""},
	} {
		r := &http.Request{RemoteAddr: c.peer + ":4000", Header: http.Header{"X-Forwarded-For": {c.said}, "X-Forwarded-Proto": {"https"}, clientHeader: {"own"}}}
		r.Header["X_forwarded_proto"] = []string{"https"}
		(&Handler{Options: Options{TrustedProxies: c.trusted}}).setClientHeaders(r)
		require.Equal(t, c.keptScheme, r.Header.Get("X_Forwarded_Proto"))
		require.Equal(t, []string{c.client, c.keptScheme}, []string{r.Header.Get(clientHeader), r.Header.Get("X-Forwarded-Proto")}, "%+v", c)
	}
}
