package applications

// Adds to the responses what only the nodes know: failing services, and files that were written beside the code.

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"strings"

	"yr/gateway/fanout"
	"yr/pkg/packages"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// ProblemsPath returns Handler.Problems of the node that is asked.
const ProblemsPath = "/yr/v1/degraded"

// problems asks all nodes. The services of a node that does not answer move to another one.
func (h Handler) problems(ctx context.Context) map[string]string {
	all := h.Problems()
	others, _ := h.Fan.Others(ctx)
	fanout.Get(ctx, h.Fan, others, ProblemsPath, url.Values{}, func(_ yr.NodeView, own map[string]string) { maps.Copy(all, own) })
	return all
}

// withWrittenFiles names the files that the previous release has written into the nodes' copies of its code.
func (h Handler) withWrittenFiles(ctx context.Context, tenant yr.Tenant, out appspec.Outcome) appspec.Outcome {
	if out.PreviousPackage == "" {
		return out
	}
	note := func(n yr.NodeView, paths []string) {
		if len(paths) >= packages.MostNamed {
			paths = append(paths, "and perhaps more")
		}
		if len(paths) > 0 {
			out.Warnings = append(out.Warnings, fmt.Sprintf("the previous release wrote beside its code on node %s: %s. "+
				"A release with other code does not have these files, and the node deletes them a day after their last use; "+
				"copy them now, and list their paths in lasting in [tool.yr]", n.ID, strings.Join(paths, ", ")))
		}
	}
	note(yr.NodeView{ID: h.Node}, h.Packages.Written(tenant, out.PreviousPackage))
	others, _ := h.Fan.Others(ctx) // a node that is unreachable does not block a release
	fanout.Get(ctx, h.Fan, others, "/yr/v1/written", url.Values{"package": {out.PreviousPackage}, "owner": {string(tenant)}}, note)
	return out
}
