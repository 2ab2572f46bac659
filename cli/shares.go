package cli

// The block of `yr status` about tenants that have reached a limit.

import (
	"context"
	"maps"
	"slices"
	"strings"

	"yr/gateway/client"
	"yr/pkg/share"
	"yr/pkg/yr"
)

// reachedShares is empty for a caller who is no administrator.
func reachedShares(ctx context.Context, c *client.Client) map[yr.Node][]yr.TenantShare {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout/4)
	defer cancel()
	loads, _ := c.Load(ctx)
	reached := map[yr.Node][]yr.TenantShare{}
	for _, load := range loads.Items {
		for _, v := range load.Shares {
			if v.Reached {
				reached[load.Node] = append(reached[load.Node], v)
			}
		}
	}
	return reached
}

func formatShares(reached map[yr.Node][]yr.TenantShare) string {
	if len(reached) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("  Tenants at a limit:\n")
	for _, node := range slices.Sorted(maps.Keys(reached)) {
		for _, v := range reached[node] {
			line(&b, 4, string(node), share.Describe(v))
		}
	}
	return b.String()
}
