package tenants

// The course of a removal. The tenant is suspended, so it adds nothing. Each kind of thing is then deleted until a list
// of it is empty. The record goes last, so an interrupted removal is visible and can be repeated.

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/retry"
	"yr/pkg/tenants"
	"yr/pkg/yr"
)

const (
	// stallTimeout ends a removal whose present step makes no progress. Canceled tasks and stopped jobs need a part of it.
	stallTimeout = time.Minute
	// roundTimeout bounds one round of a step. The next round continues it.
	roundTimeout = 10 * time.Minute

	parallelDeletions = 8
)

// A step deletes a batch of one kind of thing, and returns the names that it has found.
type step struct {
	what string
	run  func(context.Context) (found []string, _ error)
}

func (h *Handler) remove(r *http.Request) (any, error) {
	ctx, tenant := r.Context(), yr.Tenant(r.PathValue("name"))
	op := "remove tenant " + string(tenant)
	if _, silent := h.Fan.Others(ctx); len(silent) > 0 {
		return nil, yr.Wrap(op, yr.Unavailable, errSilent(silent))
	}
	err := h.store(ctx, tenant, func(record *tenants.Record) error {
		record.Suspended, record.Removing = true, true
		return nil
	})
	if err != nil {
		return nil, err
	}
	api, stop := h.API(tenant)
	defer stop()
	removal := &removal{Handler: h, tenant: tenant, api: api}
	if removal.sdk, err = h.SDK(ctx, tenant); err != nil {
		return nil, err
	}
	for _, s := range removal.steps() {
		if err := s.untilEmpty(ctx); err != nil {
			return nil, yr.E(op, yr.Unavailable, "its %s are not deleted: %s. It stays suspended; repeat the removal", s.what, yr.Reason(err))
		}
	}
	return httpapi.TenantRemoval{Name: tenant, Skipped: removal.skipped}, h.store(ctx, tenant, func(record *tenants.Record) error {
		*record = tenants.Record{}
		return nil
	})
}

func (s step) untilEmpty(ctx context.Context) error {
	var before []string
	for progressed := time.Now(); ; {
		round, cancel := context.WithTimeout(ctx, roundTimeout)
		found, err := s.run(round)
		cancel()
		slices.Sort(found)
		switch {
		case len(found) == 0 && err == nil:
			return nil
		case len(found) > 0 && !slices.Equal(found, before):
			before, progressed = found, time.Now()
		case time.Since(progressed) > stallTimeout || !retry.Sleep(ctx, 100*time.Millisecond):
			if err == nil {
				err = errors.New(found[0] + " is still there")
			}
			return err
		}
	}
}

// deleteEach deletes the items of a page. remove returns an item's name, also with an error.
func deleteEach[T any](page httpapi.Page[T], unlisted error, remove func(T) (string, error)) ([]string, error) {
	names := make([]string, len(page.Items))
	var deletions errgroup.Group
	deletions.SetLimit(parallelDeletions)
	for i, item := range page.Items {
		deletions.Go(func() (err error) {
			names[i], err = remove(item)
			return err
		})
	}
	return names, cmp.Or(deletions.Wait(), unlisted, errSilent(page.Unreachable))
}

func errSilent(nodes []httpapi.Unreachable) error {
	if len(nodes) == 0 {
		return nil
	}
	return yr.E("ask the nodes", yr.Unavailable, "node %q does not respond (%s); wait for it, or give it up", nodes[0].Node, nodes[0].Reason)
}

// files has every node that runs delete the tenant's files. This node goes first, because that records the removal for
// the nodes that the list lacks.
func (r *removal) files(ctx context.Context) error {
	if err := r.RemoveFiles(ctx, r.tenant); err != nil {
		return err
	}
	all, err := r.api.Nodes(ctx)
	others, silent := r.Fan.Others(ctx)
	r.skipped = nil
	for _, node := range all {
		if node.ID != r.Self && !slices.ContainsFunc(others, func(n yr.NodeView) bool { return n.ID == node.ID }) {
			r.skipped = append(r.skipped, node.ID)
		}
	}
	var deletions errgroup.Group
	deletions.SetLimit(fanout.Parallel)
	for _, node := range others {
		deletions.Go(func() error {
			response, err := r.Fan.At(node).Stream(ctx, http.MethodDelete, httpapi.TenantsPath+"/"+string(r.tenant)+"/files", nil)
			if err != nil {
				return err
			}
			return response.Body.Close()
		})
	}
	return cmp.Or(deletions.Wait(), err, errSilent(silent))
}

func (h *Handler) removeOwnFiles(r *http.Request) (any, error) {
	tenant := yr.Tenant(r.PathValue("name"))
	if !h.Registry.All()[tenant].Removing {
		return nil, yr.E("delete a tenant's files", yr.KeyExists, "tenant %.140q is not being removed; use `yr tenants remove`", tenant)
	}
	return struct{}{}, h.RemoveFiles(r.Context(), tenant)
}
