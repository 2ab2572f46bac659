package cli

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/quota"
	"yr/pkg/yr"
)

// Tenants lists the tenants.
func Tenants(ctx context.Context, c *client.Client, out *Output) error {
	page, err := c.Tenants(ctx, "")
	return show(out, page, err, func(v httpapi.TenantView) []any {
		var shared int64
		var reached []string
		for _, s := range v.Shares {
			if s.Quota == quota.SharedMemory {
				shared += s.Used
			}
			if s.Reached && !slices.Contains(reached, s.Quota) {
				reached = append(reached, s.Quota)
			}
		}
		memory, stored := yr.FormatBytes(int64(v.MemoryMB)<<20), yr.FormatBytes(storedBytes(v))
		return []any{v.Name, v.State, v.Tokens, v.Workers, int64(v.CPU), memory, yr.FormatBytes(shared), stored, strings.Join(reached, ",")}
	}, "TENANT", "STATE", "TOKENS", "WORKERS", "MILLICORES", "MEMORY", "SHARED", "STORED", "AT LIMIT")
}

func storedBytes(v httpapi.TenantView) (sum int64) {
	for _, usage := range v.Stored {
		sum += usage.Bytes
	}
	return sum
}

func findTenant(ctx context.Context, c *client.Client, tenant yr.Tenant, out *Output) (httpapi.TenantView, error) {
	page, err := c.Tenants(ctx, tenant)
	for _, node := range page.Unreachable {
		out.Warnf("%s", missing(node))
	}
	if len(page.Items) == 0 {
		unknown := yr.E("find a tenant", yr.ObjectNotFound, "%.140q has no token, quota, worker or data; see `yr tenants list`", tenant)
		return httpapi.TenantView{}, cmp.Or[error](err, unknown)
	}
	return page.Items[0], nil
}

// ShowTenant shows what a tenant uses of each limit.
func ShowTenant(ctx context.Context, c *client.Client, tenant yr.Tenant, out *Output) error {
	v, err := findTenant(ctx, c, tenant, out)
	if err != nil {
		return err
	}
	return printTenant(v, out)
}

func printTenant(v httpapi.TenantView, out *Output) error {
	return out.Value(v, func() {
		out.Printf("tenant %s is %s; valid tokens: %d\n\n", string(v.Name), v.State, v.Tokens)
		out.Table([]any{"QUOTA", "NODE", "USED", "LIMIT"}, limitRows(v))
		var kinds []string
		for _, usage := range v.Stored {
			kinds = append(kinds, usage.Kind+" "+yr.FormatBytes(usage.Bytes))
		}
		if len(kinds) > 0 {
			out.Printf("\nstored: %s\n", strings.Join(kinds, ", "))
		}
	})
}

// limitRows has a row for each share of a node, and for each other amount that is used or set.
func limitRows(v httpapi.TenantView) (rows [][]any) {
	used := map[string]float64{}
	for name := range v.Quota {
		used[name] = 0
	}
	maps.Copy(used, v.Resources)
	used[quota.Instances], used[quota.CPU] = float64(v.Workers), math.Floor(v.CPU)
	used[quota.Memory], used[quota.Stored] = math.Floor(v.MemoryMB)*(1<<20), float64(storedBytes(v))
	for _, s := range v.Shares {
		delete(used, s.Quota)
	}
	for _, name := range slices.Sorted(maps.Keys(used)) {
		limit, isSet := v.Quota[name]
		if !isSet {
			limit = -1
		} else if isInMB(name) {
			limit *= 1 << 20
		}
		rows = append(rows, []any{name, "all", formatAmount(name, used[name]), formatAmount(name, limit)})
	}
	for _, s := range v.Shares {
		used, limit := formatAmount(s.Quota, float64(s.Used)), formatAmount(s.Quota, float64(s.Limit))
		rows = append(rows, []any{s.Quota, cmp.Or(s.Node, "all"), used, limit})
	}
	return rows
}

func isInMB(name string) bool { return strings.HasSuffix(name, "_mb") && !quota.IsOfResource(name) }

// formatAmount formats a count, or the bytes of a quota in MB.
func formatAmount(name string, amount float64) string {
	switch {
	case amount < 0:
		return "none"
	case isInMB(name):
		return yr.FormatBytes(int64(amount))
	}
	return quota.Format(amount)
}

// ChangeTenant changes a tenant, and shows it.
func ChangeTenant(ctx context.Context, c *client.Client, tenant yr.Tenant, change httpapi.TenantChange, out *Output) error {
	v, err := c.ChangeTenant(ctx, tenant, change)
	if err != nil {
		return err
	}
	return printTenant(v, out)
}

// SuspendTenant suspends a tenant that exists, so that a misspelled name is an error.
func SuspendTenant(ctx context.Context, c *client.Client, tenant yr.Tenant, out *Output) error {
	return setSuspended(ctx, c, tenant, true, out)
}

// ResumeTenant ends a suspension.
func ResumeTenant(ctx context.Context, c *client.Client, tenant yr.Tenant, out *Output) error {
	return setSuspended(ctx, c, tenant, false, out)
}

func setSuspended(ctx context.Context, c *client.Client, tenant yr.Tenant, suspended bool, out *Output) error {
	if _, err := findTenant(ctx, c, tenant, out); err != nil {
		return err
	}
	v, err := c.ChangeTenant(ctx, tenant, httpapi.TenantChange{Suspended: &suspended})
	if err != nil {
		return err
	}
	return out.Value(v, func() { out.Printf("tenant %s is %s\n", v.Name, v.State) })
}

// RemoveTenant also takes an unlisted tenant, whose files may be on a node that was down during its removal.
func RemoveTenant(ctx context.Context, c *client.Client, tenant yr.Tenant, out *Output) error {
	if _, err := findTenant(ctx, c, tenant, out); yr.CodeOf(err) == yr.ObjectNotFound {
		out.Warnf("%s", yr.Reason(err))
	}
	done, err := c.RemoveTenant(ctx, tenant)
	if err != nil {
		return err
	}
	for _, node := range done.Skipped {
		out.Warnf("node %s is down; it deletes its files of the tenant when it returns with yr 0.6 or later", node)
	}
	return out.Value(done, func() { out.Printf("tenant %s is removed\n", tenant) })
}
