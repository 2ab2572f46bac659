package client

import (
	"context"
	"net/http"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// Settings returns the settings that the cluster stores.
func (c *Client) Settings(ctx context.Context) (view httpapi.ClusterSettings, _ error) {
	err := c.at.Get(ctx, httpapi.SettingsPath, nil, &view)
	return view, explainNoSettings(err)
}

// ChangeSettings changes those settings, and returns them afterwards. Repeating it has no further effect.
func (c *Client) ChangeSettings(ctx context.Context, change httpapi.SettingsChange) (view httpapi.ClusterSettings, _ error) {
	err := c.at.Exchange(ctx, http.MethodPost, httpapi.SettingsPath, nil, change, &view)
	return view, explainNoSettings(err)
}

func explainNoSettings(err error) error {
	if err != nil && strings.Contains(err.Error(), "there is no route") {
		return yr.E("the cluster's settings", yr.VersionMismatch, "this node is older than 0.6.0, and stores none; upgrade it")
	}
	return err
}
