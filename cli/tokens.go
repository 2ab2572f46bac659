package cli

import (
	"cmp"
	"context"
	"time"

	"yr/gateway/client"
	"yr/pkg/audit"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// CreateToken prints a new token alone on standard output, so that a shell can capture it.
func CreateToken(ctx context.Context, c *client.Client, r tokens.Request, out *Output) error {
	issued, err := c.CreateToken(ctx, r)
	if err != nil {
		return err
	}
	if r.Tenant == yr.DefaultTenant && r.Role == tokens.Developer {
		out.Warnf("the plain workers of the tenant default are administrators; give each team another tenant")
	}
	return out.Value(issued, func() {
		out.Notef("token %s: %s of tenant %s, expires %s. It is not shown again.\n", issued.ID, issued.Role, issued.Tenant, expiry(issued.Expires))
		out.Printf("%s\n", issued.Text)
	})
}

func expiry(at time.Time) string {
	if at.IsZero() {
		return "never"
	}
	return at.UTC().Format(time.RFC3339)
}

// Tokens lists the valid tokens.
func Tokens(ctx context.Context, c *client.Client, tenant yr.Tenant, out *Output) error {
	page, err := c.Tokens(ctx, tenant)
	return show(out, page, err, func(t tokens.Token) []any {
		return []any{t.ID, t.Name, t.Tenant, t.Role, age(t.Created), expiry(t.Expires)}
	}, "ID", "NAME", "TENANT", "ROLE", "AGE", "EXPIRES")
}

// RevokeToken takes a token's ID or its text.
func RevokeToken(ctx context.Context, c *client.Client, idOrText string, out *Output) error {
	revoke := c.RevokeToken
	if tokens.Is(idOrText) {
		revoke = c.AbandonToken
		if self, err := c.WhoAmI(ctx); err == nil && self.Tenant == "" { // so that the audit log names the administrator
			holder, err := c.CheckToken(ctx, idOrText)
			if err != nil {
				return err
			}
			revoke, idOrText = c.RevokeToken, holder.ID
		}
	}
	t, err := revoke(ctx, idOrText)
	if err != nil {
		return err
	}
	return out.Value(t, func() { out.Printf("token %s of tenant %s is revoked\n", t.ID, t.Tenant) })
}

// WhoAmI shows the tenant and role of a token, or of the command's own credentials if token is empty.
func WhoAmI(ctx context.Context, c *client.Client, token string, out *Output) error {
	id, err := c.WhoAmI(ctx)
	if token != "" {
		id, err = c.CheckToken(ctx, token)
	}
	if err != nil {
		return err
	}
	return out.Value(id, func() {
		if id.Tenant == "" {
			out.Printf("administrator of the cluster\n")
		} else {
			out.Printf("token %s: %s of tenant %s, expires %s\n", id.ID, id.Role, id.Tenant, expiry(*cmp.Or(id.Expires, new(time.Time))))
		}
	})
}

// Audit shows the newest entries of the audit log.
func Audit(ctx context.Context, c *client.Client, tenant yr.Tenant, from string, limit int, out *Output) error {
	page, err := c.Audit(ctx, tenant, from, limit)
	if err != nil {
		return err
	}
	return out.Value(page, func() {
		var rows [][]any
		for _, e := range page.Items {
			rows = append(rows, auditRow(e))
			if e.Lost > 0 {
				out.Warnf("node %s could not store %d entries before %s; its daemon's log has them", e.Node, e.Lost, e.Time.Format(time.RFC3339))
			}
		}
		out.Table([]any{"TIME", "WHO", "ROLE", "TENANT", "STATUS", "REQUEST", "SUBJECT"}, rows)
		if page.Next != "" {
			out.Printf("older entries: --from %s\n", page.Next)
		}
	})
}

func auditRow(e audit.Entry) []any {
	if e.Name != "" {
		e.Who += " (" + brief(e.Name, 30) + ")"
	}
	return []any{e.Time.Format(time.RFC3339), e.Who, e.Role, brief(string(e.Tenant), 40), e.Status, brief(e.Method+" "+e.Path, 120), brief(e.Subject, 80)}
}
