package yrcli

import (
	"context"
	"maps"
	"slices"

	"yr/gateway/httpapi"
)

// CreateSandbox creates a sandbox that lives until it is deleted.
func (u User) CreateSandbox(ctx context.Context, w httpapi.SandboxSpec) error {
	made, err := u.At.Sandboxes(u.Tenant).Create(ctx, w)
	if err != nil {
		return err
	}
	u.Out.Printf("instance_id=%s\n", made.InstanceID)
	for _, port := range slices.Sorted(maps.Keys(made.URLs)) {
		u.Out.Printf("port %d: %s\n", port, made.URLs[port])
	}
	return nil
}

// ListSandboxes shows the sandboxes of a namespace, or all sandboxes if namespace is empty.
func (u User) ListSandboxes(ctx context.Context, namespace string) error {
	some, err := u.At.Sandboxes(u.Tenant).List(ctx, namespace)
	if err != nil {
		return err
	}
	for _, missing := range some.Unreachable {
		u.Out.Warnf("the sandboxes of node %s are missing: %s", missing.Node, missing.Reason)
	}
	var rows [][]any
	for _, v := range some.Items {
		rows = append(rows, []any{v.ID, v.Namespace, v.Name, v.Node, v.State})
	}
	u.Out.Table([]any{"ID", "NAMESPACE", "NAME", "NODE", "STATE"}, rows)
	return nil
}

// QuerySandbox shows a sandbox.
func (u User) QuerySandbox(ctx context.Context, id string) error {
	v, err := u.At.Sandboxes(u.Tenant).Find(ctx, id)
	if err != nil {
		return err
	}
	return u.show(v)
}

// DeleteSandbox deletes a sandbox.
func (u User) DeleteSandbox(ctx context.Context, id string) error {
	err := u.At.Sandboxes(u.Tenant).Delete(ctx, id)
	if err == nil {
		u.Out.Printf("sandbox %s is deleted\n", id)
	}
	return err
}
