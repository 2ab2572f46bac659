package gateway

import (
	"strings"

	applicationsapi "yr/gateway/applications"
	"yr/gateway/httpapi"
	"yr/workloads/applications"
	"yr/workloads/appspec"
)

func applicationRows() []rule {
	const one = httpapi.ApplicationsPath + "/{name}"
	byCommand := scope{byID.name, func(g *Gateway, r tenantRequest) error {
		r.pattern = strings.Replace(r.pattern, "{name}", "name", 1) // so that the command's ID is the first wildcard
		return g.checkWork(r, "ID", r.wildcard())
	}}
	return []rule{
		row("GET "+applicationsapi.ProblemsPath, admin, clusterWide, "Why services on this node are degraded, by URN.").
			returns(map[string]string{}),
		row("GET "+applicationsapi.ChangedPath, admin, clusterWide, "The first files of a release that were changed on this node.").
			query("owner application release").returns([]string{}),
		lists[appspec.Attempt](row("GET "+one+"/attempts", view, filtered, "Recent releases that were refused or have output.")),
		lists[appspec.View](row("GET "+httpapi.ApplicationsPath, view, filtered, "Applications, with their current releases.")),
		row("GET "+one, view, filtered, "Show an application.").returns(appspec.View{}),
		row("DELETE "+one, develop, filtered, "Remove an application. Without delete_data, the status is 409 if it has stored tasks or actors.").
			query("delete_data").returns(applications.ID{}),
		lists[appspec.ReleaseView](row("GET "+one+"/releases", view, filtered, "The kept releases, the newest first.")),
		row("POST "+one+"/releases", develop, filtered, "Make a release, and wait until it is current. With follow, the response is lines of JSON.").
			query("dry_run follow").takes(appspec.Request{}).returns(appspec.Outcome{}),
		row("POST "+one+"/commands", develop, filtered, "Run a command in the current release, and follow its output.").
			takes(httpapi.SandboxCommand{}).returns(jsonLines),
		row("POST "+one+"/commands/{id}/input", develop, byCommand, "Send input to a command.").
			unaudited().takes(httpapi.CommandInput{}).returns(0),
		row("POST "+one+"/rollback", develop, filtered, "Release a copy of an earlier release.").
			takes(appspec.Rollback{}).returns(appspec.Outcome{}),
		row("POST "+one+"/relocate", develop, filtered, "Move an application and its lasting folders to another node.").
			takes(appspec.Relocation{}).returns(appspec.Relocated{}),
		row("POST "+one+"/restore", admin, clusterWide, "Replace an application's lasting folders with their copy in a backup.").
			query("tenant to").takes(rawBytes).returns(appspec.Relocated{}),
		lists[appspec.SecretView](row("GET "+one+"/secrets", view, filtered, "The names of an application's secrets.")),
		row("PATCH "+one+"/secrets", develop, filtered, "Set and delete secrets for later releases.").
			takes(appspec.SecretChanges{}).returns(httpapi.Page[appspec.SecretView]{}),
	}
}
