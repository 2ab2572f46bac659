package apps

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// Restore replaces an application's files with those in an excerpt of a backup. to may be empty.
func (c *Client) Restore(ctx context.Context, id appspec.ID, to yr.Node, excerpt io.Reader) (out appspec.Relocated, _ error) {
	path := httpapi.ApplicationsPath + "/" + url.PathEscape(id.Name) + "/restore"
	at := c.at.With(http.Header{"X-Tenant-Id": {string(id.Tenant)}})
	resp, err := at.Upload(ctx, http.MethodPost, path, url.Values{"to": {string(to)}}, excerpt)
	if err != nil && strings.HasPrefix(yr.Reason(err), "there is no route") {
		err = yr.E("restore", yr.VersionMismatch, "this node is older than 0.6.0; upgrade it, or restore with --into FOLDER")
	}
	if err != nil {
		return out, err
	}
	defer func() { _ = resp.Body.Close() }()
	err = json.NewDecoder(resp.Body).Decode(&out)
	return out, yr.Wrap("restore", yr.Communication, err)
}
