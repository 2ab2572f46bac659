package client

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"yr/gateway/httpapi"
	"yr/gateway/nodeclient"
	"yr/pkg/yr"
)

// MoveInstance moves the instance with an ID or name to a node, or to any other node if to is empty.
func (c *Client) MoveInstance(ctx context.Context, instance, to string, maxPause time.Duration) (m yr.Move, err error) {
	ctx, cancel := context.WithTimeout(ctx, maxPause+httpapi.MoveTimeout+nodeclient.DefaultTimeout)
	defer cancel()
	query := url.Values{"instance": {instance}, "to": {to}, "timeout": {maxPause.String()}}
	err = c.at.Do(ctx, http.MethodPost, httpapi.MovePath, query, &m)
	return m, err
}
