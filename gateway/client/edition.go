package client

import (
	"context"
	"net/http"
	"net/url"

	"yr/gateway/httpapi"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

// Edition returns the cluster's edition, and the old defaults that are in effect on each node.
func (c *Client) Edition(ctx context.Context) (view httpapi.ClusterEdition, err error) {
	return view, c.at.Get(ctx, httpapi.EditionPath, nil, &view)
}

// RaiseEdition raises the cluster's edition, and returns the state afterwards. Repeating it has no further effect.
func (c *Client) RaiseEdition(ctx context.Context, to httpapi.EditionChange) (view httpapi.ClusterEdition, err error) {
	return view, c.at.Exchange(ctx, http.MethodPost, httpapi.EditionPath, nil, to, &view)
}

// OldRules returns the old defaults that a tenant's programs have met, or without a tenant all that the caller may see.
func (c *Client) OldRules(ctx context.Context, tenant yr.Tenant) ([]edition.Encounter, error) {
	var met httpapi.OldRules
	err := c.at.Get(ctx, httpapi.OldRulesPath, url.Values{"tenant": {string(tenant)}}, &met)
	return met.Items, err
}
