package client

import (
	"context"
	"net/http"
	"net/url"

	"yr/gateway/httpapi"
	"yr/pkg/audit"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

const tokensPath = "/yr/v1/tokens" //nolint:gosec // a path

// CreateToken issues a token for a tenant.
func (c *Client) CreateToken(ctx context.Context, r tokens.Request) (issued tokens.Issued, err error) {
	return issued, c.at.Exchange(ctx, http.MethodPost, tokensPath, nil, r, &issued)
}

// Tokens lists the valid tokens of a tenant; empty: of all.
func (c *Client) Tokens(ctx context.Context, tenant yr.Tenant) (page httpapi.Page[tokens.Token], err error) {
	return page, c.at.Get(ctx, tokensPath, Filter{Tenant: tenant, Limit: httpapi.MaxLimit}.query(), &page)
}

// RevokeToken ends the token with an ID.
func (c *Client) RevokeToken(ctx context.Context, id string) (t tokens.Token, err error) {
	return t, c.at.Do(ctx, http.MethodDelete, tokensPath+"/"+url.PathEscape(id), nil, &t)
}

// WhoAmI shows the client's own tenant and role.
func (c *Client) WhoAmI(ctx context.Context) (id httpapi.Identity, err error) {
	return id, c.at.Get(ctx, "/yr/v1/whoami", nil, &id)
}

// CheckToken returns a token's identity, or the reason why the token is invalid.
func (c *Client) CheckToken(ctx context.Context, token string) (id httpapi.Identity, err error) {
	return id, c.at.With(http.Header{"X-Auth": {token}}).Do(ctx, http.MethodPost, "/iam-server/v1/token/auth", nil, &id)
}

// AbandonToken revokes a token by its text.
func (c *Client) AbandonToken(ctx context.Context, token string) (t tokens.Token, err error) {
	return t, c.at.With(http.Header{"X-Auth": {token}}).Do(ctx, http.MethodPost, "/iam-server/v1/token/abandon", nil, &t)
}

// Audit reads the audit log, the newest entry first. from is empty, or the Next of a page.
func (c *Client) Audit(ctx context.Context, tenant yr.Tenant, from string, limit int) (page audit.Page, err error) {
	q := Filter{Tenant: tenant, Limit: limit}.query()
	q.Set("from", from)
	return page, c.at.Get(ctx, "/yr/v1/audit", q, &page)
}

// As returns a client that sends a tenant's token with every request.
func (c *Client) As(token string) *Client {
	return &Client{c.at.With(http.Header{"Authorization": {"Bearer " + token}})}
}
