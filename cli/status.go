package cli

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// statusTimeout bounds what `yr status` and `yr health` wait for the daemon.
const statusTimeout = 2 * time.Second

// Status shows the cluster, whichever of its nodes is asked.
func Status(ctx context.Context, c *client.Client, out *Output) error {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var v statusView
	var err error
	if v.Master, err = c.MasterInfo(ctx); err != nil {
		return err
	}
	if v.ReadyAgents, err = c.AgentCount(ctx); err != nil {
		return err
	}
	if v.Resources, err = c.Resources(ctx); err != nil {
		return err
	}
	dashboard, _ := c.Dashboard(ctx)                            // older daemons have no such route
	multinode, _, _ := strings.Cut(multinodeURL(v.Master), " ") // without the advice that follows it
	v.Endpoints = endpoints{
		Master: v.Master.MasterAddress, MetaStore: v.Master.MetaStoreAddress, Frontend: v.Master.Frontend, MetaService: v.Master.MetaService,
		Public: v.Master.PublicURL, Multinode: multinode, Actors: v.Master.Actors, Dashboard: dashboard.URL,
	}
	pools, _ := c.Pools(ctx)      // only for administrators, and not on older daemons
	v.Storage, _ = c.Storage(ctx) // likewise
	v.Demand, v.Pools, v.Tiers = pools.Demand, pools.Pools, tiersOf(ctx, c)
	v.Reached = reachedShares(ctx, c)
	return out.Value(v, func() {
		blocks := v.String() + formatPools(pools) + formatStorage(v.Storage) + formatTiers(v.Tiers) + formatShares(v.Reached)
		out.Printf("%s", Lines(blocks))
	})
}

type statusView struct {
	Master      httpapi.MasterInfo `json:"master"`
	ReadyAgents int                `json:"ready_agents"`
	Endpoints   endpoints          `json:"endpoints"`
	Storage     yr.Storage         `json:"storage,omitzero"`
	Tiers       yr.Tiers           `json:"tiers,omitzero"`
	Demand      []yr.DemandView    `json:"demand,omitempty"`
	Pools       []yr.PoolView      `json:"pools,omitempty"`
	httpapi.Resources

	Reached map[yr.Node][]yr.TenantShare `json:"reached_shares,omitempty"`
}

// endpoints has the rows of the table, under the same names.
type endpoints struct {
	Master      string `json:"function_master,omitempty"`
	MetaStore   string `json:"meta_store,omitempty"`
	Frontend    string `json:"frontend,omitempty"`
	MetaService string `json:"meta_service,omitempty"`
	Public      string `json:"public,omitempty"`
	Multinode   string `json:"multinode,omitempty"`
	Actors      string `json:"actors,omitempty"`
	Dashboard   string `json:"dashboard,omitempty"`
}

// String is the layout that scripts know; a block without data is left out.
func (v statusView) String() string {
	var b strings.Builder
	b.WriteString("Cluster Status:\n")
	if v.Master.MasterAddress+v.Master.MetaStoreAddress != "" {
		b.WriteString("  Endpoints:\n")
		line(&b, 4, "function_master", v.Master.MasterAddress)
		line(&b, 4, "meta_store", v.Master.MetaStoreAddress)
		line(&b, 4, "frontend", v.Master.Frontend)
		line(&b, 4, "meta_service", v.Master.MetaService)
		line(&b, 4, "public", v.Master.PublicURL)
		line(&b, 4, "multinode", multinodeURL(v.Master))
		line(&b, 4, "actors", v.Master.Actors)
		line(&b, 4, "dashboard", v.Endpoints.Dashboard)
	}
	if members := v.Master.ScheduleTopo.Members; len(members) > 0 {
		b.WriteString("  Topology:\n")
		for _, m := range members {
			b.WriteString(sprintf("    - %s: %s\n", m.Name, m.Address))
		}
	}
	fmt.Fprintf(&b, "  ReadyAgentsCount: %d\n", v.ReadyAgents)
	root := v.Resource
	if root.ID == "" {
		return b.String()
	}
	b.WriteString(sprintf("  Resource: id=%s owner=%s\n", root.ID, root.OwnerID))
	unitLines(&b, 4, root)
	if len(root.Fragment) > 0 {
		b.WriteString("    Fragments:\n")
		for _, id := range sortedKeys(root.Fragment) {
			b.WriteString(sprintf("      %s:\n", id))
			unitLines(&b, 8, root.Fragment[id])
		}
	}
	return b.String()
}

func unitLines(b *strings.Builder, indent int, u httpapi.ResourceUnit) {
	line(b, indent, "capacity", amounts(u.Capacity))
	line(b, indent, "allocatable", amounts(u.Allocatable))
	line(b, indent, "actualUse", amounts(u.ActualUse))
}

func line[T string | Message](b *strings.Builder, indent int, key string, value T) {
	if value != "" {
		b.WriteString(sprintf("%s%s: %s\n", strings.Repeat(" ", indent), key, value))
	}
}

// amounts is "CPU=4000 Memory=8192": sorted by name, in whole numbers.
func amounts(a httpapi.Amounts) string {
	parts := make([]string, 0, len(a.Resources))
	for _, name := range sortedKeys(a.Resources) {
		parts = append(parts, fmt.Sprintf("%s=%d", name, int64(math.Round(a.Resources[name].Scalar.Value))))
	}
	return strings.Join(parts, " ")
}

func sortedKeys[V any](m map[string]V) []string {
	return slices.Sorted(maps.Keys(m))
}
