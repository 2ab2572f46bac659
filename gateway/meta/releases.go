package meta

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// Rollbacks, and the warnings that accompany a release.

// writtenPath lists the files that were written into a node's copy of each ?package=.
const writtenPath = "/yr/v1/written"

// rollback swaps the current release with the previous one, if the previous code loads.
func (h Handler) rollback(r *http.Request) (fields, error) {
	f, old, err := h.Registry.Previous(r.Context(), draftOf(r))
	if err != nil {
		return nil, err
	}
	released := f.Updated.UTC().Format(timeLayout)
	warning := ""
	if f.Kind == yr.KindService {
		if warning, err = h.Check(r.Context(), f); err != nil {
			return nil, err
		}
	}
	if err := h.Registry.Update(r.Context(), f, old.Revision); err != nil {
		return nil, err
	}
	h.Serve(f)
	return success(fields{"function": show(f), "released": released, "warnings": h.warnings(r.Context(), f, old.Package, warning)}), nil
}

// checkRelease starts the instances of a release that is not stored yet.
func (h Handler) checkRelease(ctx context.Context, f *yr.Function, allowServerErrors bool) (warning string, _ error) {
	u, _ := yr.ParseURN(f.URN)
	f.Service.UsesAppData = strings.Contains(f.Service.Command, yr.AppDataVariable) || h.Packages.UsesAppData(ctx, u.Tenant, f.Package)
	if allowServerErrors {
		return h.Check(ctx, f)
	}
	return h.CheckAndCompare(ctx, f)
}

// released is the response to a request that has registered or changed f.
func (h Handler) released(r *http.Request, f *yr.Function, oldPackage, warning string) fields {
	response := fields{"function": show(f)}
	if check, _ := httpapi.Flag(r.URL.Query(), "check"); check {
		h.Serve(f)
		response["warnings"] = h.warnings(r.Context(), f, oldPackage, warning)
	}
	return success(response)
}

func (h Handler) warnings(ctx context.Context, f *yr.Function, oldPackage, ofCheck string) []string {
	warnings := []string{}
	if ofCheck != "" {
		warnings = append(warnings, ofCheck)
	}
	u, _ := yr.ParseURN(f.URN)
	query := url.Values{"package": slices.Compact([]string{oldPackage, f.Package}), "owner": {string(u.Tenant)}}
	note := func(node yr.Node, paths []string) {
		if len(paths) > 0 {
			warnings = append(warnings, fmt.Sprintf("it wrote beside its code on node %s: %s. Other releases do not have these changes, "+
				"and the node deletes them a day after their last use; keep such files in the folder $YR_APP_DATA", node, strings.Join(paths, ", ")))
		}
	}
	note(h.Node, h.written(query))
	others, _ := h.Fan.Others(ctx) // a node that is unreachable does not block a release
	fanout.Get(ctx, h.Fan, others, writtenPath, query, func(n yr.NodeView, paths []string) { note(n.ID, paths) })
	return warnings
}

func (h Handler) written(query url.Values) (paths []string) {
	for _, uri := range query["package"] {
		if uri != "" {
			paths = append(paths, h.Packages.Written(yr.Tenant(query.Get("owner")), uri)...)
		}
	}
	return paths
}
