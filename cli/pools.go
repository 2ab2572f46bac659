package cli

// Shows unmet demand and node pools, for `yr pools` and `yr status`.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/pkg/yr"
)

// statusDemandRows bounds the demand that `yr status` prints.
const statusDemandRows = 10

// Pools shows the pools, their machines, and the work that waits for resources.
func Pools(ctx context.Context, c *client.Client, out *Output) error {
	status, err := c.Pools(ctx)
	if err != nil {
		return err
	}
	return out.Value(status, func() {
		var pools, machines, demand [][]any
		for _, p := range status.Pools {
			pools = append(pools, []any{p.Name, p.Provider, shapeText(p.Resources), p.Min, p.Max, machineCounts(&p), p.Problem})
			for _, m := range p.Machines {
				machines = append(machines, []any{m.Name, m.State, elapsedText(m.Since), keptText(&m), m.Reason})
			}
		}
		for _, d := range status.Demand {
			demand = append(demand, []any{d.Kind, d.Name, d.Tenant, d.Waiting, shapeText(d.Resources), elapsedText(d.Since), d.Reason})
		}
		if len(pools) == 0 {
			out.Printf("There are no node pools; docs/pools.md shows how to configure one.\n")
		} else {
			out.Table([]any{"POOL", "PROVIDER", "EACH NODE", "MIN", "MAX", "MACHINES", "PROBLEM"}, pools)
		}
		for _, p := range status.Pools {
			if keys := slices.Sorted(maps.Keys(p.Changed)); len(keys) > 0 {
				out.Printf("`yr pools set` overrides the configuration of %s in: %s\n", p.Name, strings.Join(keys, ", "))
			}
		}
		if len(machines) > 0 {
			out.Printf("\n")
			out.Table([]any{"MACHINE", "STATE", "FOR", "KEPT BY", "REASON"}, machines)
		}
		if len(demand) > 0 {
			out.Printf("\n")
			out.Table([]any{"WAITING", "NAME", "TENANT", "COUNT", "EACH", "FOR", "REASON"}, demand)
		}
	})
}

// formatPools returns the blocks of `yr status`.
func formatPools(status yr.PoolStatus) string {
	var b strings.Builder
	if len(status.Demand) > 0 {
		b.WriteString("  Demand:\n")
	}
	for i, d := range status.Demand {
		if i == statusDemandRows {
			fmt.Fprintf(&b, "    and %d more, which `yr pools` shows\n", len(status.Demand)-i)
			break
		}
		b.WriteString(sprintf("    - %d x %s (%s): %s\n", d.Waiting, strings.TrimSpace(d.Kind+" "+d.Name), shapeText(d.Resources), d.Reason))
	}
	if len(status.Pools) > 0 {
		b.WriteString("  Pools:\n")
	}
	for _, p := range status.Pools {
		b.WriteString(sprintf("    - %s: %s (min %d, max %d)\n", p.Name, machineCounts(&p), p.Min, p.Max))
		line(&b, 6, "problem", p.Problem)
	}
	return b.String()
}

func machineCounts(p *yr.PoolView) string {
	var parts []string
	for _, state := range yr.MachineStates {
		if count := p.Count(state); count > 0 || state == "running" {
			parts = append(parts, fmt.Sprintf("%d %s", count, state))
		}
	}
	if p.State != "" {
		parts = append(parts, p.State)
	}
	return strings.Join(parts, ", ")
}

func keptText(m *yr.MachineView) string {
	if m.KeptBy == "" {
		return ""
	}
	return m.KeptBy + " (" + elapsedText(m.KeptSince) + ")"
}

func shapeText(amounts map[string]float64) string {
	resources := yr.Resources{}
	for name, amount := range amounts {
		resources[name] = yr.Amount(amount)
	}
	return resources.String()
}

func elapsedText(since time.Time) string {
	if since.IsZero() {
		return ""
	}
	return max(0, time.Since(since)).Round(time.Second).String()
}

// ChangePool applies a change, and shows the pools.
func ChangePool(ctx context.Context, c *client.Client, change yr.PoolChange, out *Output) error {
	if err := c.ChangePool(ctx, change); err != nil {
		return err
	}
	return Pools(ctx, c, out)
}
