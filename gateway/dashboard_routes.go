package gateway

import (
	"yr/gateway/api"
	"yr/gateway/dashboard"
	"yr/gateway/dashboard/rest"
	"yr/gateway/logs"
	"yr/gateway/openapi"
	"yr/gateway/usage"
)

// dashboardRows are the rows of the table for the routes that registerDashboard adds.
func dashboardRows() []rule {
	const v1, applications = "GET /api/v1/", " /api/serve/applications"
	foreign := func(patterns, summary string) rule {
		r := row(patterns, admin, whole, summary+" For clients of openYuanrong's dashboard.")
		r.Failure = rest.Reply[any]{}
		return r
	}
	promQL := foreign(v1+"prometheus/query", "Pass PromQL to the configured Prometheus.").query("query").gives(openapi.Any)
	promQL.Failure = openapi.Any // Prometheus's own
	return []rule{
		row("GET "+dashboard.Path, anyRole, shared, "Where the dashboard is. The URL is empty if no master serves one.").query("local").gives(dashboard.Link{}),
		row("POST "+dashboard.LinksPath, view, shared, "Make a link that logs a browser in once, with the rights of the token in the body.").
			takes(dashboard.Login{}).gives(dashboard.Link{}),
		row("GET /yr/v1/overview", admin, whole, "Counts of the cluster's work, and a few things that wait or have failed.").query("local").gives(api.Overview{}),
		lists[usage.Machine](row("GET /yr/v1/usage", view, shared, "The CPU and memory that each machine used, every 5 s for up to an hour.").query("node samples local")),
		lists[usage.Traffic](row("GET /yr/v1/services/traffic", view, filtered,
			"Rate, errors and latency of services. With ?name=0@SERVICE@FUNCTION it has the last 15 minutes too.").query("name local")),
		lists[api.Owner](row("GET /yr/v1/owners", admin, whole, "The bytes of objects by the session that owns them, the largest first.").query("local")),
		lists[logs.File](row("GET /yr/v1/logfiles", admin, whole, "Log files of daemons and workers, the last written first.").query("node name local")),
		row("GET /yr/v1/logfiles/{name}", admin, whole, "The text of a log file.").query("node tail bytes follow").gives(plainText),

		foreign(v1+"logical-resources/summary", "The resources of the cluster.").gives(rest.Reply[rest.Resources]{}),
		foreign(v1+"logical-resources", "The resources of each node.").gives(rest.Reply[[]rest.Unit]{}),
		foreign(v1+"logical-resources/{id}, "+v1+"components/{id}", "One node.").gives(rest.Reply[rest.Unit]{}),
		foreign(v1+"components", "Nodes and their agents.").gives(rest.Reply[rest.Components]{}),
		foreign(v1+"instances", "Instances and stateless workers.").gives(rest.Reply[[]rest.Instance]{}),
		foreign(v1+"instances/summary", "Instances by state.").gives(rest.Reply[rest.InstanceCounts]{}),
		foreign(v1+"instances/{id}", "One instance.").gives(rest.Reply[rest.Instance]{}),
		foreign("GET /api/cluster_status", "What waiting instances ask for.").gives(rest.ClusterStatus{}),
		foreign("GET /api/logs/list", "The names of log files, by node.").query("submission_id instance_id").gives(rest.LogList{}),
		foreign("GET /api/logs, GET /api/logs/download", "The lines of a log file.").query("filename node start_line end_line").gives(plainText),
		promQL,
		row("GET"+applications+", PUT"+applications+", DELETE"+applications, admin, whole, "Not offered: answers 501."),
	}
}
