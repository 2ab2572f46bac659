package harness

import (
	"github.com/stretchr/testify/require"

	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// Issue creates a token of a tenant that is valid for so many seconds; 0: until it is revoked.
func (c *Cluster) Issue(tenant yr.Tenant, role tokens.Role, ttl int64) tokens.Issued {
	c.t.Helper()
	api := c.API()
	defer api.Close()
	issued, err := api.CreateToken(c.t.Context(), tokens.Request{Tenant: tenant, Role: role, TTL: &ttl})
	require.NoError(c.t, err)
	return issued
}

// As is the header with a tenant's token.
func As(token tokens.Issued) string { return "Authorization: Bearer " + token.Text }
