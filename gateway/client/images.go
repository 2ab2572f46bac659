package client

import (
	"context"
	"net/http"
	"net/url"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// Images lists the cached images.
func (c *Client) Images(ctx context.Context, f Filter) (page httpapi.Page[yr.ImageView], err error) {
	return page, c.at.Get(ctx, httpapi.ImagesPath, f.query(), &page)
}

// PullImage pulls an image on a node, or on all if node is empty. Nodes that failed are listed as unreachable.
func (c *Client) PullImage(ctx context.Context, name, node string) (httpapi.Page[yr.ImageView], error) {
	return c.changeImage(ctx, http.MethodPost, url.Values{"name": {name}, "node": {node}})
}

// RemoveImage is the opposite of PullImage.
func (c *Client) RemoveImage(ctx context.Context, name, node string) (httpapi.Page[yr.ImageView], error) {
	return c.changeImage(ctx, http.MethodDelete, url.Values{"name": {name}, "node": {node}})
}

func (c *Client) changeImage(ctx context.Context, method string, q url.Values) (p httpapi.Page[yr.ImageView], _ error) {
	ctx, cancel := context.WithTimeout(ctx, httpapi.PullTimeout)
	defer cancel()
	return p, c.at.Do(ctx, method, httpapi.ImagesPath, q, &p)
}
