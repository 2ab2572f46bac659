package apps

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// Relocate moves an application and its lasting folders to another node.
func (c *Client) Relocate(ctx context.Context, id appspec.ID, req appspec.Relocation) (out appspec.Relocated, _ error) {
	ctx, cancel := context.WithTimeout(ctx, appspec.RelocationTimeout+time.Minute)
	defer cancel()
	path := httpapi.ApplicationsPath + "/" + url.PathEscape(id.Name) + "/relocate"
	err := c.at.With(http.Header{"X-Tenant-Id": {string(id.Tenant)}}).Exchange(ctx, http.MethodPost, path, nil, req, &out)
	if err != nil && strings.HasPrefix(yr.Reason(err), "there is no route") {
		err = yr.E("relocate", yr.VersionMismatch, "this node does not offer it; upgrade all nodes to yr 0.5.0 or newer")
	}
	return out, err
}
