package cli

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// TopOptions say how to watch.
type TopOptions struct {
	Every time.Duration // between two looks
	Once  bool          // one table, and an end
}

// clearScreen puts the cursor home, and clears what was below the last table.
const clearScreen = "\x1b[H\x1b[J"

// Top shows what every node does: rates between two looks.
func Top(ctx context.Context, c *client.Client, opt TopOptions, out *Output) error {
	before, err := c.Load(ctx)
	if err != nil {
		return err
	}
	live := out.colored() && !opt.Once && !out.JSON
	tick := time.NewTicker(opt.Every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil // Ctrl-C is how it ends
		case <-tick.C:
		}
		now, err := c.Load(ctx)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		rates := ratesOf(before, now)
		before = now
		if live {
			// All of it in one write, so that it does not flicker.
			var frame bytes.Buffer
			frame.WriteString(clearScreen)
			whole := *out
			whole.Out = &frame
			topTable(rates, now, &whole)
			if _, err := out.Out.Write(frame.Bytes()); err != nil {
				return err
			}
			continue
		}
		if err := out.Value(rates, func() { topTable(rates, now, out) }); err != nil || opt.Once {
			return err
		}
	}
}

// nodeRates is what a node did between two looks, a second.
type nodeRates struct {
	Node        yr.Node `json:"node"`
	Calls       float64 `json:"calls_per_s"`
	KeysRead    float64 `json:"keys_read_per_s"`
	KeysWritten float64 `json:"keys_written_per_s"`
	HitRate     float64 `json:"hit_rate"` // of the keys read; 0 if none was
	Keys        uint64  `json:"keys"`
	Streams     uint64  `json:"streams"`
	Workers     uint64  `json:"workers"`
	Live        uint64  `json:"store_live_bytes"`
	Capacity    uint64  `json:"store_capacity_bytes"`
	Fetched     float64 `json:"fetched_bytes_per_s"` // from other nodes
	Spilled     float64 `json:"spilled_bytes_per_s"`

	Holders []yr.Holding `json:"holders,omitempty"`
}

// ratesOf compares two looks. A node that was restarted in between, or was not
// there before, has no rates yet.
func ratesOf(before, now httpapi.Page[yr.LoadView]) []nodeRates {
	old := make(map[yr.Node]yr.LoadView, len(before.Items))
	for _, v := range before.Items {
		old[v.Node] = v
	}
	all := make([]nodeRates, 0, len(now.Items))
	for _, v := range now.Items {
		was, seconds := old[v.Node], v.At.Sub(old[v.Node].At).Seconds()
		rate := func(name string) float64 {
			if was.Node == "" || seconds <= 0 || v.Counters[name] < was.Counters[name] {
				return 0
			}
			return float64(v.Counters[name]-was.Counters[name]) / seconds
		}
		r := nodeRates{
			Node: v.Node, Calls: rate("calls_total"), KeysWritten: rate("keys_written_total"),
			Keys: v.Counters["keys"], Streams: v.Counters["streams"], Workers: v.Counters["workers"], Holders: v.Holders,
			Live: v.Store.Live, Capacity: v.Store.Capacity, Fetched: rate("fetched_bytes_total"), Spilled: rate("spilled_bytes_total"),
		}
		hits := rate("keys_hits_total")
		if r.KeysRead = hits + rate("keys_misses_total"); r.KeysRead > 0 {
			r.HitRate = hits / r.KeysRead
		}
		all = append(all, r)
	}
	return all
}

func topTable(rates []nodeRates, now httpapi.Page[yr.LoadView], out *Output) {
	sum := nodeRates{Node: "all"}
	hits := 0.0
	rows := make([][]any, 0, len(rates)+1)
	for _, r := range rates {
		rows = append(rows, topRow(r))
		sum.Calls, sum.KeysRead, sum.KeysWritten = sum.Calls+r.Calls, sum.KeysRead+r.KeysRead, sum.KeysWritten+r.KeysWritten
		sum.Keys, sum.Streams, sum.Workers = sum.Keys+r.Keys, sum.Streams+r.Streams, sum.Workers+r.Workers
		sum.Live, sum.Capacity = sum.Live+r.Live, sum.Capacity+r.Capacity
		sum.Fetched, sum.Spilled = sum.Fetched+r.Fetched, sum.Spilled+r.Spilled
		hits += r.HitRate * r.KeysRead
	}
	if sum.KeysRead > 0 {
		sum.HitRate = hits / sum.KeysRead
	}
	if len(rates) > 1 {
		rows = append(rows, topRow(sum))
	}
	out.Table([]any{"NODE", "CALLS/s", "READ/s", "HITS", "WRITTEN/s", "KEYS", "STREAMS", "WORKERS", "STORE", "FETCHED/s", "SPILLED/s"}, rows)
	holdersTable(rates, out)
	for _, u := range now.Unreachable {
		out.Printf("%s\n", missing(u))
	}
}

// holdersTable shows the five largest holders of each node's resources.
func holdersTable(nodes []nodeRates, out *Output) {
	var rows [][]any
	for _, node := range nodes {
		for _, h := range node.Holders[:min(5, len(node.Holders))] {
			rows = append(rows, []any{node.Node, h.Tenant, h.Account, fmt.Sprintf("%.0f%%", 100*h.Share), pairs(h.Resources)})
		}
	}
	if len(rows) > 0 {
		out.Printf("\n")
		out.Table([]any{"NODE", "TENANT", "HOLDER", "SHARE", "RESOURCES"}, rows)
	}
}

func topRow(r nodeRates) []any {
	hits := ""
	if r.KeysRead > 0 {
		hits = fmt.Sprintf("%.0f %%", 100*r.HitRate)
	}
	return []any{
		r.Node, perSecond(r.Calls), perSecond(r.KeysRead), hits, perSecond(r.KeysWritten), r.Keys, r.Streams, r.Workers,
		size(r.Live) + "/" + size(r.Capacity), size(uint64(r.Fetched)), size(uint64(r.Spilled)),
	}
}

// perSecond is a rate for people: "950", "12.3k", "1.2M".
func perSecond(rate float64) string {
	const units = "kMG"
	if rate < 1000 {
		return fmt.Sprintf("%.0f", rate)
	}
	unit := -1
	for rate >= 1000 && unit < len(units)-1 {
		rate, unit = rate/1000, unit+1
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", rate), ".0") + string(units[unit])
}
