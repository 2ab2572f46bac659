package tokens

// What a token tells a client about the cluster's TLS.

import (
	"github.com/golang-jwt/jwt/v5"

	"yr/pkg/certs"
)

// Authority returns the authority that the holder of a token, the cluster's or a tenant's, can trust; empty if there
// is none. required means that the token says that its cluster has TLS.
func Authority(text string) (pin certs.Pin, required bool) {
	if Is(text) {
		var c claims
		_, _, _ = jwt.NewParser().ParseUnverified(text, &c) // the cluster refuses a damaged token
		return c.Authority, c.Authority != ""
	}
	if certs.CheckToken(text) == nil {
		pin = certs.PinOf(text)
	}
	return pin, certs.RequiresTLS(text)
}

// claimedAuthority is the authority that tenants' tokens name. It depends only on the cluster's token, because every
// node must rebuild the same text for as long as a token is valid.
func claimedAuthority(clusterToken string) certs.Pin {
	if !certs.RequiresTLS(clusterToken) {
		return ""
	}
	return certs.PinOf(clusterToken)
}
