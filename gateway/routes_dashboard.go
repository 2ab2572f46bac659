package gateway

import (
	"yr/gateway/api"
	"yr/gateway/dashboard/rest"
	"yr/gateway/httpapi"
	"yr/gateway/logs"
	"yr/gateway/openapi"
	"yr/gateway/traces"
	"yr/gateway/usage"
)

// The rows of routes.go for watching a cluster: the dashboard's figures, log files and traces.

func dashboardRows() []rule {
	const otlp = openapi.Media("application/x-protobuf")
	return []rule{
		row("GET "+httpapi.DashboardPath, anyRole, shared, "Where the dashboard is. The URL is empty if no master serves one.").returns(httpapi.DashboardLink{}),
		row("POST "+httpapi.DashboardLinksPath, anyRole, shared, "Make a link that logs a browser in once, with the rights of the token in the body.").
			takes(httpapi.DashboardLogin{}).returns(httpapi.DashboardLink{}),
		row("GET /yr/v1/overview", admin, clusterWide, "Counts of the cluster's work, and some that waits or has failed.").query("local").returns(api.Overview{}),
		lists[usage.Machine](row("GET /yr/v1/usage", view, shared, "The CPU and memory that each machine has really used.").query("node samples local")),
		lists[usage.Traffic](row("GET /yr/v1/services/traffic", view, filtered, "Rate, errors and latency of services; with a name, their history too.").query("name active local")),
		lists[api.Owner](row("GET /yr/v1/owners", admin, clusterWide, "The memory of objects, by owner.").query("local")),
		lists[logs.File](row("GET /yr/v1/logfiles", admin, clusterWide, "The log files of the nodes.").query("node name local")),
		row("GET /yr/v1/logfiles/{name}", admin, clusterWide, "A log file.").query("node tail bytes follow").returns(plainText),
		row("GET "+traces.Path, view, filtered, "Recent traces, the newest first.").query("name failed limit offset").returns(traces.List{}),
		row("GET "+traces.Path+"/{id}", view, filtered, "The spans of a trace.").returns(traces.Trace{}),
		row("POST "+traces.Path, develop, filtered, "Receive spans by OTLP/HTTP.").unaudited().takes(otlp).returns(otlp),
	}
}

// restRows are the routes of openYuanrong's dashboard.
func restRows() []rule {
	const resources, components, instances = "GET /api/v1/logical-resources", "GET /api/v1/components", "GET /api/v1/instances"
	const serve = " /api/serve/applications"
	rows := []rule{
		row(resources+"/summary", view, shared, "The resources of the cluster.").returns(rest.Reply[rest.Resources]{}),
		row(resources, view, shared, "The resources of each node.").returns(rest.Reply[[]rest.Unit]{}),
		row(resources+"/{id}, "+components+"/{id}", view, shared, "The resources of a node.").returns(rest.Reply[rest.Unit]{}),
		row(components, view, shared, "Nodes and their agents.").returns(rest.Reply[rest.Components]{}),
		row(instances, admin, clusterWide, "All instances and workers.").returns(rest.Reply[[]rest.Instance]{}),
		row(instances+"/summary", admin, clusterWide, "Instances by state.").returns(rest.Reply[rest.InstanceCounts]{}),
		row(instances+"/{id}", admin, clusterWide, "Show an instance.").returns(rest.Reply[rest.Instance]{}),
		row("GET /api/v1/prometheus/query", admin, clusterWide, "Pass a query to the configured Prometheus.").query("query").returns(object{}),
		row("GET /api/cluster_status", admin, clusterWide, "What waits for resources, in Ray's layout.").returns(rest.ClusterStatus{}),
		row("GET /api/logs/list", admin, clusterWide, "The names of log files, by node.").query("submission_id instance_id").returns(rest.LogList{}),
		row("GET /api/logs, GET /api/logs/download", admin, clusterWide, "Lines of a log file.").query("filename node start_line end_line").returns(plainText),
		row("GET"+serve+", PUT"+serve+", DELETE"+serve, admin, clusterWide, "Not offered: answers 501.").unaudited(),
	}
	for i := range rows {
		rows[i].Failure = object{}
	}
	return rows
}
