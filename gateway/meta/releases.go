package meta

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"yr/gateway/answer"
	"yr/gateway/ask"
	"yr/gateway/fanout"
	"yr/pkg/yr"
)

// Rollbacks, and the warnings that accompany a release.

// writtenPath lists the files that were written into a node's copy of each ?package=.
const writtenPath = "/yr/v1/written"

// rollback swaps the current release with the previous one, if the previous code loads.
func (d Handler) rollback(r *http.Request) (fields, error) {
	f, old, err := d.Registry.Previous(r.Context(), draftOf(r))
	if err != nil {
		return nil, err
	}
	released := f.Updated.UTC().Format(timeLayout)
	warning := ""
	if f.Kind == yr.KindService {
		if warning, err = d.Check(r.Context(), f); err != nil {
			return nil, err
		}
	}
	if err := d.Registry.Update(r.Context(), f, old.Revision); err != nil {
		return nil, err
	}
	d.Serve(f)
	return success(fields{"function": show(f), "released": released, "warnings": d.warnings(r.Context(), f, old.Package, warning)}), nil
}

// released is the answer to a request that has registered or changed f.
func (d Handler) released(r *http.Request, f *yr.Function, oldPackage, warning string) fields {
	response := fields{"function": show(f)}
	if check, _ := answer.Flag(r.URL.Query(), "check"); check {
		d.Serve(f)
		response["warnings"] = d.warnings(r.Context(), f, oldPackage, warning)
	}
	return success(response)
}

func (d Handler) warnings(ctx context.Context, f *yr.Function, oldPackage, ofCheck string) []string {
	warnings := []string{}
	if ofCheck != "" {
		warnings = append(warnings, ofCheck)
	}
	query := url.Values{"package": slices.Compact([]string{oldPackage, f.Package})}
	note := func(node yr.Node, paths []string) {
		if len(paths) > 0 {
			warnings = append(warnings, fmt.Sprintf("it wrote beside its code on node %s: %s. Other releases do not have these changes, "+
				"and the node deletes them a day after their last use; keep such files in the folder $YR_APP_DATA", node, strings.Join(paths, ", ")))
		}
	}
	note(d.Node, d.written(query))
	others, _ := d.Fan.Others(ctx) // a node that does not answer holds up no release
	fanout.Each(ctx, d.Fan, others, func(ctx context.Context, at *ask.Client) (paths []string, err error) {
		err = at.Get(ctx, writtenPath, query, &paths)
		return paths, err
	}, func(n yr.NodeView, paths []string) { note(n.ID, paths) })
	return warnings
}

func (d Handler) written(query url.Values) (paths []string) {
	for _, uri := range query["package"] {
		if uri != "" {
			paths = append(paths, d.Packages.Written(uri)...)
		}
	}
	return paths
}
