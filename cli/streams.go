package cli

import (
	"context"
	"fmt"
	"strings"

	"yr/gateway/client"
	"yr/pkg/yr"
)

func streamRow(v yr.StreamView) []any {
	return []any{v.Name, v.Tenant, v.Node, v.State, v.Producers, v.Consumers, v.Held.N, size(v.Held.Bytes), v.Lag, v.Flow.Dropped.N, v.Reason}
}

// ShowStream shows one stream with its subscriptions.
func ShowStream(ctx context.Context, c *client.Client, tenant yr.Tenant, name string, out *Output) error {
	v, err := findStream(ctx, c, tenant, name)
	if err != nil {
		return err
	}
	return out.Value(v, func() {
		out.Printf("stream %s of tenant %s lives on node %s and is %s", v.Name, v.Tenant, v.Node, v.State)
		if v.Reason != "" {
			out.Printf(": %s", v.Reason)
		}
		out.Printf("\n\n")
		out.Table([]any{"", "ELEMENTS", "SIZE"}, [][]any{
			{"received", v.Flow.In.N, size(v.Flow.In.Bytes)},
			{"delivered", v.Flow.Out.N, size(v.Flow.Out.Bytes)},
			{"dropped", v.Flow.Dropped.N, size(v.Flow.Dropped.Bytes)},
			{"held", v.Held.N, size(v.Held.Bytes)},
		})
		out.Printf("\nproducers %d, consumers %d\n%s\n", v.Producers, v.Consumers, retention(v))
		if len(v.Subscriptions) == 0 {
			return
		}
		rows := make([][]any, len(v.Subscriptions))
		for i, s := range v.Subscriptions {
			rows[i] = []any{s.Name, s.Node, s.Acked, s.Lag, s.Unread}
		}
		out.Printf("\n")
		out.Table([]any{"SUBSCRIPTION", "NODE", "ACKNOWLEDGED", "LAG", "UNREAD"}, rows)
		for _, s := range v.Subscriptions {
			if s.Persistent {
				out.Printf("subscription %s is persistent\n", s.Name)
			}
		}
	})
}

// retention says what the stream keeps, and for how long.
func retention(v yr.StreamView) string {
	if v.MaxBytes == 0 {
		return "no producer has said yet how much it keeps"
	}
	parts := []string{"keeps up to " + size(v.MaxBytes) + " until every subscription has acknowledged it"}
	if v.Replicated {
		parts[0] = "keeps each element on the disks of the masters until every subscription has acknowledged it"
	}
	if v.Retain > 0 {
		parts = append(parts, fmt.Sprintf("gives up nothing before consumer number %d has come", v.Retain))
	}
	if v.Durable && !v.Replicated {
		parts = append(parts, "on disk")
	}
	if v.CleanUp {
		parts = append(parts, "ends with its last producer and consumer")
	}
	return strings.Join(parts, "; ")
}

// DeleteStream deletes a stream that nobody has open.
func DeleteStream(ctx context.Context, c *client.Client, tenant yr.Tenant, name string, out *Output) error {
	var unlisted error // the stream of a node that is down is in no list, and can still be deleted
	if tenant == "" {
		v, err := findStream(ctx, c, tenant, name)
		if yr.CodeOf(err) == yr.StreamNotFound {
			unlisted = err
		} else if err != nil {
			return err
		}
		tenant = v.Tenant
	}
	if err := c.DeleteStream(ctx, tenant, name); err != nil {
		if unlisted != nil && yr.CodeOf(err) == yr.ObjectNotFound {
			return unlisted
		}
		return err
	}
	out.Printf("stream %s is deleted\n", name)
	return nil
}

// DeleteSubscription deletes a subscription that has no consumer.
func DeleteSubscription(ctx context.Context, c *client.Client, tenant yr.Tenant, stream, name string, out *Output) error {
	v, err := findStream(ctx, c, tenant, stream)
	if err != nil {
		return err
	}
	if err := c.DeleteSubscription(ctx, v.Tenant, stream, name); err != nil {
		return err
	}
	out.Printf("subscription %s of stream %s is deleted\n", name, stream)
	return nil
}

// findStream finds the one stream of that name.
func findStream(ctx context.Context, c *client.Client, tenant yr.Tenant, name string) (v yr.StreamView, err error) {
	page, err := c.Streams(ctx, client.Filter{Tenant: tenant, Name: name})
	if err != nil {
		return v, err
	}
	switch len(page.Items) {
	case 1:
		return page.Items[0], nil
	case 0:
		for _, u := range page.Unreachable {
			return v, yr.E("find stream "+name, yr.Communication, "%s", missing(u))
		}
		return v, yr.E("find stream "+name, yr.StreamNotFound, "there is none; `yr list streams` shows what there is")
	}
	tenants := make([]string, len(page.Items))
	for i := range page.Items {
		tenants[i] = string(page.Items[i].Tenant)
	}
	return v, yr.E("find stream "+name, yr.ParamInvalid, "tenants %s have one of that name; say whose with --tenant", strings.Join(tenants, ", "))
}
