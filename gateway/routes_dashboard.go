package gateway

import (
	"yr/gateway/api"
	"yr/gateway/dashboard"
	"yr/gateway/dashboard/rest"
	"yr/gateway/logs"
	"yr/gateway/openapi"
	"yr/gateway/traces"
	"yr/gateway/usage"
)

// The rows of routes.go for watching a cluster: the dashboard's figures, log files and traces.

func dashboardRows() []rule {
	const otlp = openapi.Media("application/x-protobuf")
	return []rule{
		row("GET "+dashboard.Path, anyRole, shared, "Where the dashboard is. The URL is empty if no master serves one.").gives(dashboard.Link{}),
		row("POST "+dashboard.LinksPath, anyRole, shared, "Make a link that logs a browser in once, with the rights of the token in the body.").
			takes(dashboard.Login{}).gives(dashboard.Link{}),
		row("GET /yr/v1/overview", admin, whole, "Counts of the cluster's work, and some that waits or has failed.").query("local").gives(api.Overview{}),
		lists[usage.Machine](row("GET /yr/v1/usage", view, shared, "The CPU and memory that each machine has really used.").query("node samples local")),
		lists[usage.Traffic](row("GET /yr/v1/services/traffic", view, filtered, "Rate, errors and latency of services; with a name, their history too.").query("name local")),
		lists[api.Owner](row("GET /yr/v1/owners", admin, whole, "The memory of objects, by owner.").query("local")),
		lists[logs.File](row("GET /yr/v1/logfiles", admin, whole, "The log files of the nodes.").query("node name local")),
		row("GET /yr/v1/logfiles/{name}", admin, whole, "A log file.").query("node tail bytes follow").gives(plainText),
		row("GET "+traces.Path, view, filtered, "Recent traces, the newest first.").query("name failed limit offset").gives(traces.List{}),
		row("GET "+traces.Path+"/{id}", view, filtered, "The spans of a trace.").gives(traces.Trace{}),
		row("POST "+traces.Path, develop, filtered, "Receive spans by OTLP/HTTP.").quiet().takes(otlp).gives(otlp),
	}
}

// restRows are the routes of openYuanrong's dashboard.
func restRows() []rule {
	const resources, components, instances = "GET /api/v1/logical-resources", "GET /api/v1/components", "GET /api/v1/instances"
	const serve = " /api/serve/applications"
	rows := []rule{
		row(resources+"/summary", view, shared, "The resources of the cluster.").gives(rest.Reply[rest.Resources]{}),
		row(resources, view, shared, "The resources of each node.").gives(rest.Reply[[]rest.Unit]{}),
		row(resources+"/{id}, "+components+"/{id}", view, shared, "The resources of a node.").gives(rest.Reply[rest.Unit]{}),
		row(components, view, shared, "Nodes and their agents.").gives(rest.Reply[rest.Components]{}),
		row(instances, admin, whole, "All instances and workers.").gives(rest.Reply[[]rest.Instance]{}),
		row(instances+"/summary", admin, whole, "Instances by state.").gives(rest.Reply[rest.InstanceCounts]{}),
		row(instances+"/{id}", admin, whole, "Show an instance.").gives(rest.Reply[rest.Instance]{}),
		row("GET /api/v1/prometheus/query", admin, whole, "Pass a query to the configured Prometheus.").query("query").gives(object{}),
		row("GET /api/cluster_status", admin, whole, "What waits for resources, in Ray's layout.").gives(rest.ClusterStatus{}),
		row("GET /api/logs/list", admin, whole, "The names of log files, by node.").query("submission_id instance_id").gives(rest.LogList{}),
		row("GET /api/logs, GET /api/logs/download", admin, whole, "Lines of a log file.").query("filename node start_line end_line").gives(plainText),
		row("GET"+serve+", PUT"+serve+", DELETE"+serve, admin, whole, "Not offered: answers 501.").quiet(),
	}
	for i := range rows {
		rows[i].Failure = object{}
	}
	return rows
}
