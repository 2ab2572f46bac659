package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// ListOptions choose what to list.
type ListOptions struct {
	What   string // one of Listings
	Filter client.Filter
}

// A listing shows one kind of thing as a table.
type listing struct {
	name string
	show func(context.Context, *client.Client, client.Filter, *Output) error
}

var listings = []listing{
	{"nodes", listNodes},
	{"instances", func(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
		page, err := c.Instances(ctx, f)
		return show(out, page, err, instanceRow, "ID", "NAME", "CLASS", "JOB", "NODE", "STATE", "PID", "RESOURCES", "USED", "PENDING", "RESTARTS", "AGE", "REASON")
	}},
	{"calls", func(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
		page, err := c.Calls(ctx, f)
		return show(out, page, err, callRow, "ID", "FUNCTION", "JOB", "NODE", "STATE", "WORKER", "ATTEMPT", "AGE", "REASON")
	}},
	{"objects", func(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
		page, err := c.Objects(ctx, f)
		return show(out, page, err, objectRow, "ID", "JOB", "NODE", "STATE", "WHERE", "SIZE", "REFS", "OWNER")
	}},
	{"groups", func(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
		page, err := c.Groups(ctx, f)
		return show(out, page, err, groupRow, "ID", "NAME", "JOB", "NODE", "STATE", "STRATEGY", "BUNDLES", "ON", "AGE", "REASON")
	}},
	{"streams", func(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
		page, err := c.Streams(ctx, f)
		return show(out, page, err, streamRow, "NAME", "TENANT", "NODE", "STATE", "PRODUCERS", "CONSUMERS", "ELEMENTS", "SIZE", "LAG", "DROPPED", "REASON")
	}},
	{"devices", listDevices},
	{"workers", func(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
		page, err := c.Workers(ctx, f)
		return show(out, page, err, workerRow, "ID", "CLASS", "JOB", "NODE", "STATE", "PID", "RESOURCES", "USED", "PENDING", "AGE", "REASON")
	}},
	{"functions", func(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
		page, err := c.Functions(ctx, f)
		return show(out, page, err, functionRow, "URN", "KIND", "RUNTIME", "CPU", "MEMORY", "CODE PATH", "FROM")
	}},
	{"services", listServices},
	{"jobs", listJobs},
	{"sandboxes", func(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
		page, err := c.SandboxInstances(ctx, f)
		return show(out, page, err, sandboxRow, "ID", "NAME", "TENANT", "IMAGE", "NODE", "STATE", "RESOURCES", "AGE", "REASON")
	}},
}

// Listings names what List can show.
func Listings() []string {
	names := make([]string, len(listings))
	for i, l := range listings {
		names[i] = l.name
	}
	return names
}

// List shows things of one kind.
func List(ctx context.Context, c *client.Client, opt ListOptions, out *Output) error {
	for _, l := range listings {
		if l.name == opt.What {
			return l.show(ctx, c, opt.Filter, out)
		}
	}
	return yr.E("list", yr.ParamInvalid, "there is no list of %s; there are %s", opt.What, strings.Join(Listings(), ", "))
}

func show[V any](out *Output, page httpapi.Page[V], err error, row func(V) []any, header ...any) error {
	if err != nil {
		return err
	}
	for _, u := range page.Unreachable {
		out.Warnf("%s", missing(u))
	}
	return out.Value(page.Items, func() {
		rows := make([][]any, len(page.Items))
		for i, v := range page.Items {
			rows[i] = row(v)
		}
		out.Table(header, rows)
		if page.Total > page.Offset+len(rows) {
			out.Printf("%d of %d shown; --limit and --offset show others\n", len(rows), page.Total)
		}
	})
}

// missing says whose entries a list lacks, and why.
func missing(u httpapi.Unreachable) string {
	if u.Node == "" {
		return u.Reason
	}
	return fmt.Sprintf("node %s (%s) did not answer, what it has is missing here: %s", u.Node, u.Address, u.Reason)
}

// maxIndent is the deepest level of a trail that is still indented further.
const maxIndent = 8

// Why shows what something waits for, or why it ended.
func Why(ctx context.Context, c *client.Client, id string, out *Output) error {
	e, err := explain(ctx, c, id)
	if err != nil {
		return err
	}
	return out.Value(e, func() {
		out.Printf("%s %s is %s: %s\n", e.Kind, e.ID, e.State, Message(e.Reason))
		for i, step := range e.Trail {
			out.Printf("%s%s\n", strings.Repeat("  ", min(i+1, maxIndent)), Message(step))
		}
	})
}

func nodeRow(n yr.NodeView) []any {
	role := "agent"
	switch {
	case n.Leader:
		role = "leader"
	case n.Master:
		role = "master"
	}
	used := func(name string) string {
		return fmt.Sprintf("%g/%g", n.Capacity[name]-n.Available[name], n.Capacity[name])
	}
	other := map[string]float64{}
	for name, v := range n.Capacity {
		if name != yr.CPU && name != yr.Memory {
			other[name] = v
		}
	}
	return []any{n.ID, n.Address, role, n.State.String(), used(yr.CPU), used(yr.Memory), pairs(other), n.Workers,
		size(n.Store.Live) + "/" + size(n.Store.Capacity), n.Version, n.Reason}
}

func instanceRow(v yr.InstanceView) []any {
	return []any{v.ID, v.Name, v.Class, v.Job, v.Node, v.State, v.PID, pairs(v.Resources), memoryUsed(v), v.Pending, v.Restarts, age(v.Since), v.Reason}
}

func sandboxRow(v yr.InstanceView) []any {
	return []any{v.ID, v.Name, v.Tenant, v.Image, v.Node, v.State, pairs(v.Resources), age(v.Since), v.Reason}
}

func functionRow(f yr.Function) []any {
	return []any{f.URN, f.Kind, f.Runtime, f.CPU, f.Memory, cmp.Or(f.Package, f.CodePath), f.From}
}

func workerRow(v yr.InstanceView) []any {
	return []any{v.ID, v.Class, v.Job, v.Node, v.State, v.PID, pairs(v.Resources), memoryUsed(v), v.Pending, age(v.Since), v.Reason}
}

func memoryUsed(v yr.InstanceView) string {
	if v.MemoryUsed == 0 {
		return ""
	}
	return fmt.Sprintf("%.0fMB", math.Ceil(v.MemoryUsed))
}

func callRow(v yr.CallView) []any {
	return []any{v.ID, v.Function, v.Job, v.Node, v.State, v.Worker, v.Attempt, age(v.Since), v.Reason}
}

func objectRow(v yr.ObjectView) []any {
	return []any{v.ID, v.Job, v.Node, v.State, v.Where, size(v.Size), v.Refs, v.Owner}
}

// listDevices has the column PATH only where NIXL or HIXL is turned on, because scripts read the columns of 0.4.
func listDevices(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
	page, err := c.Devices(ctx, f)
	header := []any{"KEY", "TENANT", "NODE", "PID", "DEVICE", "STATE", "BLOBS", "SIZE", "AGE", "REASON"}
	if !slices.ContainsFunc(page.Items, func(v yr.DeviceView) bool { return v.Path.OptedIn() }) {
		return show(out, page, err, deviceRow, header...)
	}
	column := len(header) - 1
	row := func(v yr.DeviceView) []any { return slices.Insert(deviceRow(v), column, any(string(v.Path))) }
	return show(out, page, err, row, slices.Insert(header, column, "PATH")...)
}

func deviceRow(v yr.DeviceView) []any {
	return []any{v.Key, v.Tenant, v.Node, v.PID, v.Device, v.State, v.Blobs, size(v.Size), age(v.Since), v.Reason}
}

func groupRow(v yr.GroupView) []any {
	bundles, nodes := make([]string, len(v.Bundles)), make([]string, len(v.Bundles))
	for i, b := range v.Bundles {
		bundles[i], nodes[i] = pairs(b.Resources), string(b.Node)
	}
	return []any{v.ID, v.Name, v.Job, v.Node, v.State, v.Strategy, strings.Join(bundles, ", "), strings.Join(nodes, ", "), age(v.Since), v.Reason}
}

// pairs is "CPU=500 Memory=500", by name.
func pairs(m map[string]float64) string {
	parts := make([]string, 0, len(m))
	for _, name := range sortedKeys(m) {
		parts = append(parts, fmt.Sprintf("%s=%g", name, m[name]))
	}
	return strings.Join(parts, " ")
}

// size is a number of bytes for people.
func size(n uint64) string { return yr.FormatBytes(n) }

func age(since time.Time) string {
	if since.IsZero() {
		return ""
	}
	d := time.Since(since)
	switch {
	case d < time.Minute:
		return d.Truncate(100 * time.Millisecond).String()
	case d < time.Hour:
		return d.Truncate(time.Second).String()
	}
	return d.Truncate(time.Minute).String()
}
