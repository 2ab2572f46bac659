package client

import (
	"context"
	"net/http"
	"net/url"

	"yr/pkg/credential"
	"yr/pkg/yr"
)

// Credentials lists the nodes with a valid credential.
func (c *Client) Credentials(ctx context.Context) (h credential.Holders, err error) {
	return h, c.at.Get(ctx, credential.HoldersPath, nil, &h)
}

// RotateCredentials returns when the cluster's token, its authority and the records' key are replaced.
func (c *Client) RotateCredentials(ctx context.Context, r credential.Rotation) (h credential.Holders, err error) {
	ctx, cancel := context.WithTimeout(ctx, credential.RotateTimeout+mastersTimeout)
	defer cancel()
	return h, c.at.Exchange(ctx, http.MethodPost, credential.HoldersPath+"/rotate", nil, r, &h)
}

// RevokeNode revokes a node's credential, and gives the node up.
func (c *Client) RevokeNode(ctx context.Context, node yr.Node) error {
	ctx, cancel := context.WithTimeout(ctx, mastersTimeout)
	defer cancel()
	return c.at.Do(ctx, http.MethodDelete, credential.HoldersPath+"/nodes/"+url.PathEscape(string(node)), nil, &struct{}{})
}

// Depart has the credential of the client's node revoked when that node stops.
func (c *Client) Depart(ctx context.Context, d credential.Departure) (done credential.Departed, err error) {
	return done, c.at.Exchange(ctx, http.MethodPost, credential.HoldersPath+"/leave", nil, d, &done)
}
