package client

import (
	"context"
	"net/http"

	"yr/gateway/httpapi"
)

// Edition returns the cluster's edition, and the old defaults that are in effect on each node.
func (c *Client) Edition(ctx context.Context) (view httpapi.ClusterEdition, err error) {
	return view, c.at.Get(ctx, httpapi.EditionPath, nil, &view)
}

// RaiseEdition raises the cluster's edition, and returns the state afterwards. Repeating it has no further effect.
func (c *Client) RaiseEdition(ctx context.Context, to httpapi.EditionChange) (view httpapi.ClusterEdition, err error) {
	return view, c.at.Exchange(ctx, http.MethodPost, httpapi.EditionPath, nil, to, &view)
}
