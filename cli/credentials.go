package cli

// `yr credentials`.

import (
	"context"
	"slices"
	"time"

	"yr/gateway/client"
	"yr/pkg/credential"
	"yr/pkg/yr"
)

// rotateAdvice follows the removal of a node.
const rotateAdvice = "The machine knew the cluster's token, and a copy of that still gives full access. " +
	"Unless you trust the machine, run `yr credentials rotate --revoke-tokens`."

// Credentials lists the nodes with a valid credential.
func Credentials(ctx context.Context, c *client.Client, out *Output) error {
	h, err := c.Credentials(ctx)
	if err != nil {
		return err
	}
	return out.Value(h, func() {
		printHolders(h, out)
		if h.Rotating != "" {
			out.Printf("A rotation is at %s\n", h.Rotating)
		} else if !h.Rotated.IsZero() {
			out.Printf("The last rotation was at %s.\n", h.Rotated.Format(time.RFC3339))
		}
	})
}

func printHolders(h credential.Holders, out *Output) {
	var rows [][]any
	for _, m := range h.Items {
		state := "up"
		if m.Leaving {
			state = "leaving"
		} else if slices.Contains(h.Down, m.Node) {
			state = "down"
		}
		rows = append(rows, []any{m.Node, state, m.Joined.Format(time.RFC3339), brief(m.Key, 19)})
	}
	out.Table([]any{"NODE", "STATE", "JOINED", "KEY"}, rows)
}

// RotateCredentials replaces the cluster's token, its authority and the records' key.
func RotateCredentials(ctx context.Context, c *client.Client, r credential.Rotation, out *Output) error {
	h, err := c.RotateCredentials(ctx, r)
	if err != nil {
		return err
	}
	for _, node := range h.Down {
		out.Warnf("node %s is down, and can fetch the new token; if it is gone for good, "+
			"run `yr credentials revoke %[1]s`, and rotate again", node)
	}
	return out.Value(h, func() {
		printHolders(h, out)
		out.Printf("The cluster's token, its authority and the records' key are replaced.\n" +
			"The new token is in the file `token` of each node's data directory. Keep a copy: new nodes, logins and later\n" +
			"backups need it. Earlier backups need the old token.\n")
		if r.RevokeTokens {
			out.Printf("All tenants' tokens are revoked.\n")
		} else {
			out.Printf("Tenants' tokens stay valid. A former node could have copied them; --revoke-tokens ends them too.\n")
		}
	})
}

// RevokeNode removes a node that is gone, or that must not go on.
func RevokeNode(ctx context.Context, c *client.Client, node yr.Node, out *Output) error {
	if err := c.RevokeNode(ctx, node); err != nil {
		return err
	}
	out.Printf("Node %s is removed, and its credential is revoked.\n%s\n", node, rotateAdvice)
	return nil
}
