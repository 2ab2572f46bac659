package cli

// The block of `yr status` about memory and disk as a cache.

import (
	"context"
	"fmt"
	"strings"

	"yr/gateway/client"
	"yr/pkg/yr"
)

// tiersOf returns nothing for a tenant, for an older daemon, or if a node is slow to respond.
func tiersOf(ctx context.Context, c *client.Client) yr.Tiers {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout/2)
	defer cancel()
	summary, _ := c.Summary(ctx)
	return summary.Tiers
}

func formatTiers(t yr.Tiers) string {
	if t == (yr.Tiers{}) {
		return ""
	}
	describe := func(t yr.Tier) string {
		if t == (yr.Tier{}) {
			return ""
		}
		return fmt.Sprintf("%s of %s, %d hits, %d evictions", size(t.Bytes), size(t.Capacity), t.Hits, t.Evictions)
	}
	var b strings.Builder
	b.WriteString("  Tiers:\n")
	line(&b, 4, "memory", describe(t.Memory))
	line(&b, 4, "disk", describe(t.Disk))
	count := func(name string, n uint64) {
		if n > 0 {
			line(&b, 4, name, fmt.Sprint(n))
		}
	}
	count("hits on other nodes", t.RemoteHits)
	count("hits in the second level", t.SecondLevelHits)
	count("misses", t.Misses)
	count("damaged values", t.Damaged)
	return b.String()
}
