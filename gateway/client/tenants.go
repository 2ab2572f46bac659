package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	"yr/gateway/httpapi"
	"yr/gateway/nodeclient"
	"yr/pkg/yr"
)

// Over makes a Client that uses an existing connection.
func Over(at *nodeclient.Client) *Client { return &Client{at} }

func tenantPath(tenant yr.Tenant) string {
	return httpapi.TenantsPath + "/" + url.PathEscape(string(tenant))
}

// Tenants lists all tenants, or only the named one.
func (c *Client) Tenants(ctx context.Context, only yr.Tenant) (page httpapi.Page[httpapi.TenantView], err error) {
	return page, c.at.Get(ctx, httpapi.TenantsPath, Filter{Tenant: only, Limit: httpapi.MaxLimit}.query(), &page)
}

// ChangeTenant suspends or resumes a tenant, or changes its quota.
func (c *Client) ChangeTenant(ctx context.Context, tenant yr.Tenant, change httpapi.TenantChange) (v httpapi.TenantView, err error) {
	return v, c.at.Exchange(ctx, http.MethodPatch, tenantPath(tenant), nil, change, &v)
}

// RemoveTenant deletes all that a tenant has. It takes as long as that does.
func (c *Client) RemoveTenant(ctx context.Context, tenant yr.Tenant) (done httpapi.TenantRemoval, _ error) {
	response, err := c.at.Stream(ctx, http.MethodDelete, tenantPath(tenant), nil)
	if err != nil {
		return done, err
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&done)
	return done, yr.Wrap("remove tenant "+string(tenant), yr.Communication, err)
}
