package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/certs"
	"yr/pkg/yr"
)

const clusterToken = "yrtls1.0123456789abcdef0123456789abcdef"

func chainOf(t *testing.T, token string) []*x509.Certificate {
	id, err := certs.ForNode(token, "n", []string{"n.test"})
	require.NoError(t, err)
	pair, err := id.TLS()
	require.NoError(t, err)
	chain, err := x509.ParseCertificates(slices.Concat(pair.Certificate...))
	require.NoError(t, err)
	return chain
}

func TestAllNodesAndReleasesDeriveTheSameAuthority(t *testing.T) {
	a, b := chainOf(t, clusterToken), chainOf(t, clusterToken)
	require.Equal(t, a[1].Raw, b[1].Raw)
	require.NotEqual(t, a[0].PublicKey, b[0].PublicKey)
	const fromOpenSSL = "d158affd684af3331420b853cea4a769980923df1e4c0f307f64683e812cf9b4"
	require.EqualValues(t, fromOpenSSL, certs.PinOf(clusterToken))
	_, err := certs.ForNode(clusterToken[:len(clusterToken)-1], "n", nil)
	require.ErrorIs(t, err, yr.ParamInvalid)
}

func TestAPinTrustsOnlyItsCluster(t *testing.T) {
	own, other, public := chainOf(t, clusterToken), chainOf(t, clusterToken+"1"), chainOf(t, clusterToken+"2")
	pin, roots := certs.PinOf(clusterToken), x509.NewCertPool()
	roots.AddCert(public[1])
	for name, c := range map[string]struct {
		chain            []*x509.Certificate
		host             string
		alone, withRoots bool
	}{
		"a node, by any name":              {own, "alias.test", true, true},
		"another cluster":                  {other, "n.test", false, false},
		"another that sends our authority": {[]*x509.Certificate{other[0], own[1]}, "n.test", false, false},
		"a trusted proxy":                  {public, "n.test", false, true},
		"a trusted proxy of another name":  {public, "alias.test", false, false},
		"no certificate":                   {nil, "n.test", false, false},
	} {
		state, client := tls.ConnectionState{PeerCertificates: c.chain}, &tls.Config{RootCAs: roots}
		pin.AddTo(client, c.host)
		require.Equal(t, c.alone, pin.Client().VerifyConnection(state) == nil, name)
		require.Equal(t, c.withRoots, client.VerifyConnection(state) == nil, name)
	}
}
