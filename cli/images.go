package cli

import (
	"context"
	"fmt"
	"strings"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// Images lists the images in the nodes' caches.
func Images(ctx context.Context, c *client.Client, f client.Filter, out *Output) error {
	page, err := c.Images(ctx, f)
	return show(out, page, err, func(v yr.ImageView) []any {
		names := strings.ReplaceAll(strings.Join(v.References, ", "), "@"+v.Digest, "")
		return []any{v.Node, brief(names, 120), shortDigest(v), yr.FormatBytes(v.Size), v.Users, age(v.LastUsed)}
	}, "NODE", "IMAGE", "DIGEST", "SIZE", "USERS", "LAST USE")
}

func shortDigest(v yr.ImageView) string { return v.Digest[:min(len(v.Digest), yr.ShortDigestLen)] }

// PullImage pulls an image on a node, or on all if node is empty.
func PullImage(ctx context.Context, c *client.Client, name, node string, out *Output) error {
	page, err := c.PullImage(ctx, name, node)
	if err != nil {
		return err
	}
	return showChangedImages(page, name, "has", out)
}

// RemoveImage removes an image from a node, or from all if node is empty.
func RemoveImage(ctx context.Context, c *client.Client, name, node string, out *Output) error {
	page, err := c.RemoveImage(ctx, name, node)
	if err != nil {
		return err
	}
	if len(page.Items)+len(page.Unreachable) == 0 {
		return yr.E("image "+name, yr.ObjectNotFound, "no node has it; see `yr images list`")
	}
	return showChangedImages(page, name, "has removed", out)
}

func showChangedImages(page httpapi.Page[yr.ImageView], name, verb string, out *Output) error {
	err := out.Value(page.Items, func() {
		for _, v := range page.Items {
			out.Printf("node %s %s %s (%s)\n", v.Node, verb, shortDigest(v), yr.FormatBytes(v.Size))
		}
	})
	if len(page.Unreachable) == 0 {
		return err
	}
	var failures []string
	for _, failed := range page.Unreachable {
		failures = append(failures, fmt.Sprintf("node %s: %s", failed.Node, failed.Reason))
	}
	return yr.E("image "+name, yr.UserCodeLoad, "%s", strings.Join(failures, "\n"))
}
