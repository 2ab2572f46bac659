package applications

// Adds to the responses what only the nodes know: failing services, and files that were written beside the code.

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/edition"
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

// withWrittenFiles names the files that the previous release has written into the nodes' copies of its code, and
// those of its own files that it has changed in their working directories.
func (h Handler) withWrittenFiles(ctx context.Context, tenant yr.Tenant, out appspec.Outcome) appspec.Outcome {
	if out.PreviousPackage == "" {
		return out
	}
	app := out.Application
	noteWritten := func(n yr.NodeView, paths []string) {
		if len(paths) > 0 {
			out.Warnings = append(out.Warnings, fmt.Sprintf("the previous release wrote beside its code on node %s:%s\n"+
				"The next release may lack these files, and the node deletes them a day after their last use; "+
				"copy them now, and list their paths in lasting in [tool.yr], or let build make them", n.ID, listOf(paths)))
		}
	}
	noteChanged := func(n yr.NodeView, paths []string) {
		if len(paths) > 0 {
			out.Warnings = append(out.Warnings, fmt.Sprintf("the application has changed files of its release on node %s:%s\n%s",
				n.ID, listOf(paths), fateOfChangedFiles(&app)))
		}
	}
	noteWritten(yr.NodeView{ID: h.Node}, h.Packages.Written(tenant, out.PreviousPackage))
	noteChanged(yr.NodeView{ID: h.Node}, h.Applications.ChangedFiles(tenant, app.Name, app.Release.Number))
	others, _ := h.Fan.Others(ctx) // a node that is unreachable does not block a release
	fanout.Get(ctx, h.Fan, others, "/yr/v1/written", url.Values{"package": {out.PreviousPackage}, "owner": {string(tenant)}}, noteWritten)
	query := url.Values{"owner": {string(tenant)}, "application": {app.Name}, "release": {strconv.Itoa(app.Release.Number)}}
	fanout.Get(ctx, h.Fan, others, ChangedPath, query, noteChanged)
	return out
}

func fateOfChangedFiles(app *appspec.View) string {
	if !app.Edition.Has(edition.ReleaseFiles) {
		return "The release does not replace them; delete them with `yr apps run rm`, and deploy again. " + edition.ReleaseFiles.Advice()
	}
	return fmt.Sprintf("The release replaces them, and they stay for a week in apps/%s/_applications/%s.replaced in the "+
		"node's data directory. To keep such a file in use, list it in lasting in [tool.yr]", app.Tenant, app.Name)
}

// listOf puts each path on a line, and names the folder of a copy of the code only once.
func listOf(paths []string) string {
	var text strings.Builder
	previous := ""
	for _, path := range paths {
		if parts := inCopy.FindStringSubmatch(path); parts != nil {
			if parts[1] != previous {
				text.WriteString("\n  in " + parts[1])
			}
			previous, path = parts[1], "  "+parts[2]
		}
		text.WriteString("\n  " + path)
	}
	if len(paths) >= packages.MostNamed {
		text.WriteString("\n  and perhaps more")
	}
	return text.String()
}

var inCopy = regexp.MustCompile(`^(/.*?[0-9a-f]{24}/code)/(.+)`)

// ChangedPath returns Applications.ChangedFiles of the node that is asked.
const ChangedPath = "/yr/v1/changed"

func (h Handler) serveChanged(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	release, _ := strconv.Atoi(query.Get("release"))
	httpapi.JSON(w, h.Applications.ChangedFiles(yr.Tenant(query.Get("owner")), query.Get("application"), release))
}
