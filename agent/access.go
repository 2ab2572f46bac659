package agent

import (
	"crypto/sha256"
	"crypto/subtle"

	"yr/agent/session"
	"yr/pkg/tokens"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Access says which sessions need an access key of the data system. The zero value requires none.
type Access struct {
	Keys []yr.AccessKey
	// Drivers requires a key from drivers too. It only helps on a node that runs no functions, because functions can read the keys.
	Drivers bool
	// Ring has the cluster token, which is accepted instead of a key. It is nil if the token is not secret.
	Ring tokens.RingSource
}

// check refuses a session that lacks the keys. Its errors repeat nothing that the client sent.
func (a Access) check(c *session.Conn, h *wirepb.Hello) error {
	asked := h.GetRole() != uint32(yr.RoleWorker) && (a.Drivers || h.GetRole() != uint32(yr.RoleDriver))
	if len(a.Keys) == 0 || c.IsWithin() || !asked {
		return nil
	}
	if h.GetAccessKey() == "" && len(h.GetSecretKey()) == 0 {
		// A session from another machine has proved the token, or shown a certificate, to the gateway.
		if a.Ring != nil && (!c.Local() || a.Ring().Accepts(h.GetToken())) {
			return nil
		}
		return yr.E("hello", yr.Unauthorized, "this node asks for access keys and the client sent none; give it access_key and secret_key, "+
			"or set %s and %s (an older SDK does not send them: upgrade it)", yr.AccessKeyVariable, yr.SecretKeyVariable)
	}
	for _, key := range a.Keys {
		if name, secret := equalSecrets(h.GetAccessKey(), key.Name), equalSecrets(string(h.GetSecretKey()), key.Secret); name && secret {
			return nil
		}
	}
	return yr.E("hello", yr.Unauthorized, "the access key or its secret key is wrong; "+
		"use the node's tenant_access_key and tenant_secret_key, or its system_access_key and system_secret_key")
}

// equalSecrets compares in constant time, whatever the lengths.
func equalSecrets(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}
