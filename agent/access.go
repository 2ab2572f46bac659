package agent

import (
	"crypto/sha256"
	"crypto/subtle"

	"yr/agent/session"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Access says which sessions must show one of the data system's access keys. The zero value asks nobody.
type Access struct {
	Keys []yr.AccessKey
	// Drivers are asked too, not only data clients. That is for a node that runs no functions:
	// on any other, a driver's code runs as the daemon's user and can read the keys.
	Drivers bool
	// Token is the cluster's, which does instead of keys. Empty: it is no secret, and does not.
	Token string
}

// check refuses a session that lacks the keys. Its errors repeat nothing that the client sent.
func (a Access) check(c *session.Conn, h *wirepb.Hello) error {
	asked := h.GetRole() != uint32(yr.RoleWorker) && (a.Drivers || h.GetRole() != uint32(yr.RoleDriver))
	if len(a.Keys) == 0 || c.IsWithin() || !asked {
		return nil
	}
	if h.GetAccessKey() == "" && len(h.GetSecretKey()) == 0 {
		// A session from another machine has proved the token, or shown a certificate, to the gateway.
		if a.Token != "" && (!c.Local() || same(h.GetToken(), a.Token)) {
			return nil
		}
		return yr.E("hello", yr.Unauthorized, "this node asks for access keys and the client sent none; give it access_key and secret_key, "+
			"or set %s and %s (an older SDK does not send them: upgrade it)", yr.AccessKeyVariable, yr.SecretKeyVariable)
	}
	for _, key := range a.Keys {
		if name, secret := same(h.GetAccessKey(), key.Name), same(string(h.GetSecretKey()), key.Secret); name && secret {
			return nil
		}
	}
	return yr.E("hello", yr.Unauthorized, "the access key or its secret key is wrong; "+
		"use the node's tenant_access_key and tenant_secret_key, or its system_access_key and system_secret_key")
}

// same compares in constant time, whatever the lengths.
func same(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}
