package gateway

import (
	"slices"
	"strings"

	"yr/gateway/api"
	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/gateway/logs"
	"yr/gateway/openapi"
	"yr/gateway/sandboxes"
	"yr/gateway/scheduler"
	"yr/pkg/audit"
	"yr/pkg/backupset"
	"yr/pkg/functions"
	"yr/pkg/packages"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/workloads/actors/workers"
	contained "yr/workloads/sandboxes"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// The table of routes: who may use each, how it is confined to a tenant, and what it takes and gives.
// A route that is missing here is for administrators only, and fails TestEveryRouteWithEveryRole.

const (
	functionsPath = "/serverless/v1/functions"
	resultsPath   = frontend.ResultsPath
	resultPattern = "GET " + resultsPath + "{id}"

	plainText = openapi.Media("text/plain")
	rawBytes  = openapi.Media("application/octet-stream")
	jsonLines = openapi.Media("application/x-ndjson")
)

type object = map[string]any

// clusterWide is the scope of routes for administrators, which concern the whole cluster.
var clusterWide scope

// section is a part of the table, with its heading in docs/http.md.
type section struct {
	title string
	rules []rule
}

func sections() []section {
	return []section{
		{"Tokens and tenants", slices.Concat(accessRows(), tenantRows(), credentialRows())},
		{"Nodes and the cluster", slices.Concat(clusterRows(), poolRows(), editionRows(), settingsRows())},
		{"Running work", workRows()},
		{"Services", serviceRows()},
		{"Applications", applicationRows()},
		{"Triggers", triggerRows()},
		{"Jobs and packages", jobRows()},
		{"Tasks", taskRows()},
		{"Actors", actorRows()},
		{"Sandboxes", sandboxRows()},
		{"Health and the function master", schedulerRows()},
		{"Dashboard", slices.Concat(dashboardRows(), restRows())},
	}
}

func table() []rule {
	var all []rule
	for _, s := range sections() {
		all = append(all, s.rules...)
	}
	return all
}

func accessRows() []rule {
	abandon := row("GET /iam-server/v1/token/abandon, POST /iam-server/v1/token/abandon", anyRole, filtered, "Revoke the token in X-Auth.").audited().returns(tokens.Token{})
	abandon.revokesToken = true
	return []rule{
		row("GET /yr/v1/openapi.json", everybody, shared, "The OpenAPI document of all routes.").returns(object{}),
		row("GET /yr/v1/whoami", anyRole, filtered, "The tenant, role and expiry of the request's token.").returns(httpapi.Identity{}),
		row("POST /yr/v1/tokens", admin, clusterWide, "Create a token. The answer is the only place where its text appears.").takes(tokens.Request{}).returns(tokens.Issued{}),
		lists[tokens.Token](row("GET /yr/v1/tokens", admin, clusterWide, "Valid tokens, the newest first.").query("tenant")),
		row("DELETE /yr/v1/tokens/{id}", admin, clusterWide, "Revoke a token on all nodes.").returns(tokens.Token{}),
		row("GET /yr/v1/audit", develop, filtered, "The audit log, the newest entry first.").query("limit from").returns(audit.Page{}),
		row("GET /iam-server/v1/token/require, POST /iam-server/v1/token/require", admin, clusterWide,
			"Create a token from the headers X-Tenant-Id, X-Role (by default developer) and X-TTL. Its text is in the header X-Auth of the answer.").audited().returns(tokens.Token{}),
		row("GET /iam-server/v1/token/auth, POST /iam-server/v1/token/auth", anyRole, filtered, "Check the token in X-Auth.").returns(httpapi.Identity{}),
		abandon,
		row("GET "+tenantLookupPath, admin, clusterWide, "What this node knows about the tenant of an ID or job. Nodes ask each other.").query("kind id").returns(tenantLookup{}),
		row("GET "+sessionPath, develop, filtered, "Upgrade to a remote driver's session. The token is proved, not sent; see docs/http.md.").returns(rawBytes),
	}
}

func clusterRows() []rule {
	type (
		cordon struct {
			Node     yr.Node `json:"node"`
			Cordoned bool    `json:"cordoned"`
		}
		done struct {
			Done bool `json:"done"`
		}
		counters = map[string]uint64
	)
	return []rule{
		row("GET /yr/v1/endpoint", everybody, shared, "Where this node's Unix socket is. An SDK uses it if boot_id is its own machine's.").returns(httpapi.Endpoint{}),
		lists[yr.NodeView](row("GET /yr/v1/nodes", view, shared, "The machines of the cluster.")),
		row("GET /yr/v1/slots", view, shared,
			"Which node holds which range of keys, as far as this node knows. It needs no leader. Clients choose among the workers whose `lifecycle` is `ready`.").returns(yr.DataView{}),
		row("POST /yr/v1/nodes/{node}/cordon", admin, clusterWide, "Give a node no new work.").returns(cordon{}),
		row("DELETE /yr/v1/nodes/{node}/cordon", admin, clusterWide, "Give a node work again.").returns(cordon{}),
		row("POST /yr/v1/nodes/{node}/give-up", admin, clusterWide, "Declare an unreachable node dead.").returns(map[string]string{}),
		row("POST /yr/v1/nodes/{node}/drain", admin, clusterWide, "Cordon a node and wait until it is empty.").query("timeout").returns(jsonLines),
		row("POST /yr/v1/nodes/{node}/evict", admin, clusterWide, "Drain a node, and end what still runs after the grace period.").query("grace").returns(jsonLines),
		lists[yr.Remainder](row("GET /yr/v1/remainders", admin, clusterWide,
			"The drain blockers of this node. During a drain, an entry without a reason is already being moved.")),
		row("GET /yr/v1/nodes/{node}/blockers", admin, clusterWide, "The first ten drain blockers of a node.").returns(httpapi.Page[yr.Remainder]{}),
		row("POST /yr/v1/leave", admin, clusterWide, "Take this node out of its cluster.").returns(done{}),
		lists[httpapi.MasterView](row("GET /yr/v1/masters", admin, clusterWide, "The masters.")),
		row("DELETE /yr/v1/masters/{node}", admin, clusterWide, "Remove a master's vote.").returns(done{}),
		row("GET /yr/v1/backup", admin, clusterWide, "The durable state of the cluster. A backup that fails breaks the connection.").audited().returns(rawBytes),
		row("POST "+httpapi.IncrementalBackupPath, admin, clusterWide,
			"A backup without the chunks of lasting folders that the client has.").
			takes(backupset.Base{}).returns(rawBytes),
		row("GET /yr/v1/backup/local", admin, clusterWide, "A backup of what this master has. It needs no majority, and may lack the last writes.").audited().returns(rawBytes),
		lists[yr.ImageView](row("GET "+httpapi.ImagesPath, admin, clusterWide, "The nodes' cached images.").query("node local")),
		row("POST "+httpapi.ImagesPath, admin, clusterWide, "Pull an image. Nodes that failed are listed as unreachable.").
			query("name node local").returns(httpapi.Page[yr.ImageView]{}),
		row("DELETE "+httpapi.ImagesPath, admin, clusterWide, "Remove an image. Nodes that failed are listed as unreachable.").
			query("name node local").returns(httpapi.Page[yr.ImageView]{}),
		row("POST "+httpapi.MovePath, admin, clusterWide, "Move an instance to another node.").
			query("instance to timeout local").returns(yr.Move{}),
		row("GET "+api.ValuesPath, admin, clusterWide, "This node's shared memory without copies.").returns(yr.StoreView{}),
		row("POST "+api.ValuesPath, admin, clusterWide, "A node offers large values, and learns how many bytes were taken.").
			unaudited().takes([]yr.LargeValue{}).returns(0),
		row("GET /yr/v1/memory", admin, clusterWide, "The MB that each worker of this node uses, by its ID.").returns(map[string]float64{}),
		row("GET /yr/v1/storage", admin, clusterWide, "The masters' disks, and the size of the records by kind and tenant.").returns(yr.Storage{}),
		row("GET /yr/v1/health", admin, clusterWide, "Whether this node is ready, and what is wrong with its cluster or certificates.").returns(yr.Health{}),
		row("GET /yr/v1/health/containers", admin, clusterWide, "Start a container with each runtime of this node, and say what works.").returns([]yr.Finding{}),
		row("GET /yr/v1/counters", admin, clusterWide, "This node's counters.").returns(counters{}),
		lists[yr.LoadView](row("GET /yr/v1/load", admin, clusterWide, "The counters and shared memory of every node. Two answers give rates.").query("local")),
		row("GET /yr/v1/config", admin, clusterWide, "The merged configuration, without secrets.").returns(object{}),
		row("GET /yr/v1/written", admin, clusterWide, "The first files that were written into this node's copy of a package.").query("package").returns([]string{}),
		row("GET /yr/v1/debug/counters", admin, clusterWide, "The counters, and the daemon's goroutines, descriptors and heap.").returns(counters{}),
		row("GET /yr/v1/debug/check", admin, clusterWide, "Verify the invariants of this node's tables. Its programs wait meanwhile.").returns(api.CheckResult{}),
		row("GET /yr/v1/debug/routes", admin, clusterWide, "The patterns of the routes that this node has registered.").returns([]string{}),
		row("POST /yr/v1/debug/gc", admin, clusterWide, "Collect garbage and return memory to the system.").unaudited().returns(counters{}),
		row("GET /yr/v1/debug/loglevel", admin, clusterWide, "The level of the daemon's logs.").returns(map[string]string{}),
		row("POST /yr/v1/debug/loglevel", admin, clusterWide, "Change the level of the daemon's logs.").query("level").returns(map[string]string{}),
		row("GET /metrics", admin, clusterWide, "This node's metrics for Prometheus.").returns(plainText),
	}
}

func workRows() []rule {
	type place struct {
		Worker string  `json:"worker"`
		Node   yr.Node `json:"node"`
	}
	const filters = "state node local"
	return []rule{
		lists[yr.InstanceView](row("GET /yr/v1/instances", view, filtered, "Instances of users' classes.").query("id job all ended " + filters)),
		lists[yr.InstanceView](row("GET /yr/v1/workers", view, filtered, "Everything that has a process: instances and stateless workers.").query("job " + filters)),
		lists[yr.InstanceView](row("GET /yr/v1/sandboxes", view, filtered, "The sandboxes, including stopped ones.").query("job " + filters)),
		lists[yr.CallView](row("GET /yr/v1/calls", view, filtered, "Calls that have not ended, the oldest first.").query("job " + filters)),
		lists[yr.ObjectView](row("GET /yr/v1/objects", view, filtered, "Objects that are referred to.").query("job " + filters)),
		lists[yr.GroupView](row("GET /yr/v1/groups", view, filtered, "Resource groups.").query("job " + filters)),
		lists[yr.DeviceView](row("GET /yr/v1/devices", view, filtered,
			"The processes that hold or wait for device objects. `state` is `offered`, `published`, `waiting`, `receiving` or `copied`.").query("name " + filters)),
		lists[yr.StreamView](row("GET /yr/v1/streams", view, filtered,
			"Streams, with their subscriptions and lag. `lag` is what the slowest subscription has not acknowledged.").query("name " + filters)),
		row("DELETE /yr/v1/streams", develop, filtered, "Delete a stream that nobody has open.").query("name").returns(object{}),
		row("DELETE /yr/v1/streams/subscriptions", develop, filtered, "Delete a subscription that has no consumer.").query("name subscription").returns(object{}),
		row("GET /yr/v1/why/{id}", view, byID,
			"What a call, instance, worker, object, service or node waits for, or why it ended. `queued` repeats the line of `trail` about the first queued call. With `chain`, the trail continues on other nodes.").query("local chain").returns(yr.Explanation{}),
		row("GET /yr/v1/logs/{id}", view, byID, "What a worker, or the worker of an instance or call, printed.").query("tail bytes stream follow").returns(plainText),
		row("GET /yr/v1/worker/{id}", view, byID, "Which worker's log belongs to an ID, and on which node it is.").returns(place{}),
		row("POST /yr/v1/output/{job}", develop, byJob, "Follow what all workers of a job print; see docs/http.md.").unaudited().query("partial").takes(map[string]logs.Cursor{}).returns(rawBytes),
	}
}

func serviceRows() []rule {
	// Functions are managed under two prefixes.
	meta := func(method, path string, who audience, s scope, summary string) rule {
		return row(method+" "+functionsPath+path+", "+method+" /admin/v1/functions"+path, who, s, summary).returns(object{})
	}
	type reservation struct {
		FuncName string `json:"funcName"`
	}
	type kill struct {
		InstanceID string `json:"instanceID"`
	}
	byFunction := byBody(func(_ *Gateway, r tenantRequest, b reservation) error { return r.ownsFunction(b.FuncName) })
	byInstance := byBody(func(g *Gateway, r tenantRequest, b kill) error { return g.checkWork(r, "ID", b.InstanceID) })
	const session, contexts = functionsPath + "/{urn}/sessions/{id}", functionsPath + "/{urn}/session-contexts"
	managing := []rule{
		row("GET "+frontend.CapabilitiesPath, everybody, shared, "What the cluster offers to drivers.").returns(object{}),
		lists[yr.Function](row("GET /yr/v1/functions", view, filtered, "Registered functions.")),
		lists[yr.ServiceView](row("GET /yr/v1/services", view, filtered,
			"Versions of services, with their instances and queues. `?active=1` leaves out those that are scaled to zero and have not failed lately.").query("node active local")),
		lists[httpapi.LogInstance](row("GET /yr/v1/services/logs", view, filtered,
			"The Python instances of `0@SERVICE@[FUNCTION][:VERSION]` that have a log. It lists the latest of each node.").query("name flush")),
		row("GET /yr/v1/services/logs/history", view, filtered, "The stored output of 0@SERVICE@FUNCTION[:VERSION].").
			query("name since").returns([]httpapi.LogEntry{}),

		meta("POST", "", develop, filtered,
			"Register a function; see docs/http-workloads.md for the fields. With `?check=1` an instance is started first, and the answer has `warnings` and `runtimeUsed`.").query("check").takes(object{}),
		meta("GET", "", view, filtered, "List functions, and say whether the node has a Python runtime.").query("name versionNumber pageIndex pageSize hasRuntime"),
		meta("GET", "/{name}", view, byURN, "Show a version of a function, by default `latest`.").query("versionNumber"),
		meta("PUT", "/{name}", develop, byURN,
			"Change a function. Only the given fields change, and `revisionId` must be the current one. Running requests finish with the old code.").query("check").takes(object{}),
		meta("DELETE", "/{name}", develop, byURN,
			"Delete a function or one version. Without a version, all versions are deleted.").query("versionNumber"),
		meta("POST", "/{name}/rollback", develop, byURN, "Go back to the previous release, if its code loads."),
		meta("POST", "/{name}/versions", develop, byURN, "Publish a version.").takes(object{}),
		meta("GET", "/{name}/versions", view, byURN, "List the versions.").query("pageIndex pageSize"),
		meta("POST", "/{name}/aliases", develop, byURN, "Create an alias.").takes(object{}),
		meta("POST", "/{name}/aliases/{alias}", develop, byURN, "Create an alias.").takes(object{}),
		meta("PUT", "/{name}/aliases/{alias}", develop, byURN, "Create or change an alias.").takes(object{}),
		meta("GET", "/{name}/aliases", view, byURN, "List the aliases."),
		meta("GET", "/{name}/aliases/{alias}", view, byURN, "Show an alias."),
		meta("DELETE", "/{name}/aliases/{alias}", develop, byURN, "Delete an alias."),
		meta("POST", "/reserve-instance", develop, byFunction, "Reserve a labelled pool of instances.").takes(reservation{}),
		meta("PUT", "/reserve-instance", develop, byFunction, "Change a pool of instances.").takes(reservation{}),
		meta("GET", "/reserve-instance", view, byFunction, "Show the pools of the function that the body names."),
		meta("DELETE", "/reserve-instance", develop, byFunction, "Delete the pool that the body names."),
	}
	calling := []rule{
		// Calls are not on the mux: serveCall applies these rules.
		row("POST "+functionsPath+"/{urn}/invocations, POST /invocations/{tenant}/{service}/{function}/", call, byURN,
			"Call a function; see docs/service-reference.md for the headers. A public function needs no token.").unaudited().takes(openapi.Any).returns(openapi.Any),
		row(resultPattern, call, byRequest, "The state and result of an asynchronous call.").returns(functions.AsyncResult{}),

		row("POST "+session+"/interrupt", call, byURN, "Interrupt the request of a session.").unaudited().returns(object{}),
		row("DELETE "+session, call, byURN, "End a session."),
		row("GET "+contexts, view, byURN, "List session contexts.").query("limit pageToken").returns(object{}),
		row("GET "+contexts+"/{context}", view, byURN, "Show a session context.").returns(object{}),
		row("GET "+contexts+"/{context}/turns", view, byURN, "List its turns.").query("limit pageToken").returns(object{}),
		row("GET "+contexts+"/{context}/turns/{turn}", view, byURN, "Show a turn.").returns(object{}),
		row("GET "+contexts+"/{context}/events", view, byURN, "List its events.").query("limit afterSeq turnId source eventType").returns(object{}),
		row("POST "+contexts+"/{context}/fork", develop, byURN, "Copy a session context up to a turn.").takes(object{}).returns(object{}),
		row("DELETE "+contexts+"/{context}", develop, byURN, "Delete a session context.").returns(object{}),
		row("GET /serverless/v1/stream/subscribe", call, filtered, "Receive the stream that the header X-Stream-Name names, one element a line.").returns(rawBytes),
		row("POST /frontend/v1/instance/kill, POST /serverless/v1/posix/instance/kill", develop, byInstance, "End an instance.").takes(kill{}).returns(httpapi.Error{}),
	}
	for i := range calling {
		calling[i].Failure = callError{}
	}
	return append(managing, calling...)
}

// callError covers the errors of openYuanrong's frontend, whose routes differ in them.
type callError struct {
	Code    any    `json:"code,omitempty"` // a number, or a string on the routes of session contexts
	Message string `json:"message,omitempty"`
	Trace   string `json:"trace_id,omitempty"`
	Error   string `json:"error,omitempty"` // instead of the others, if a result is missing
}

func jobRows() []rule {
	const adapter, one = "/api/adapter/api/jobs/", "/api/packages/{protocol}/{name}"
	byTenant := byBody(func(_ *Gateway, r tenantRequest, s yr.Submission) error { return r.mayName(s.Tenant) })
	foreign := func(patterns string, who audience, summary string) rule {
		r := row(patterns, who, filtered, summary+" For the job clients of Ray and openYuanrong.").returns(openapi.Any)
		r.Failure = openapi.Any // mostly a JSON string
		return r
	}
	return []rule{
		lists[yr.SubmissionView](row("GET /yr/v1/jobs", view, filtered, "Submitted jobs, the newest first.").query("state node")),
		row("POST /yr/v1/jobs", develop, byTenant, "Submit a job.").takes(yr.Submission{}).returns(yr.SubmissionView{}),
		row("GET /yr/v1/jobs/{id}", view, filtered, "Show a job.").returns(yr.SubmissionView{}),
		row("DELETE /yr/v1/jobs/{id}", develop, filtered, "Delete a job that has ended.").returns(yr.SubmissionView{}),
		row("POST /yr/v1/jobs/{id}/stop", develop, filtered, "Stop a job.").returns(yr.SubmissionView{}),
		row("GET /yr/v1/jobs/{id}/log", view, filtered, "What a job printed.").query("follow").returns(plainText),

		row("GET /api/version", view, shared, "The version that Ray's job client asks for.").returns(map[string]string{}),
		foreign("POST /api/jobs, POST /api/jobs/{$}, POST /app/v1/posix/instance/create, POST "+adapter+"{$}", develop, "Submit a job.").takes(object{}),
		foreign("GET /api/jobs, GET /api/jobs/{$}, GET /app/v1/list, GET "+adapter+"{$}", view, "List jobs."),
		foreign("GET /api/jobs/{id}, GET /app/v1/getappinfo/{id}, GET "+adapter+"{id}", view, "Show a job."),
		foreign("POST /api/jobs/{id}/stop, POST /app/v1/posix/kill/{id}, POST "+adapter+"{id}/stop", develop, "Stop a job."),
		foreign("DELETE /api/jobs/{id}, DELETE /app/v1/delete/{id}, DELETE "+adapter+"{id}", develop, "Delete a job."),
		foreign("GET /api/jobs/{id}/logs", view, "What a job printed."),
		foreign("GET /api/jobs/{id}/logs/tail", view, "Follow a job's log over a WebSocket."),

		row("GET "+one, develop, filtered, "Describe a package of code. With ?download=1 the answer is the zip.").query("download").returns(packages.Package{}),
		row("PUT "+one, develop, filtered, "Upload a package.").takes(openapi.Media("application/zip")).returns(packages.Package{}),
		row("DELETE "+one, develop, filtered, "Delete a package.").returns(object{}),
	}
}

func taskRows() []rule {
	const all, one = httpapi.TasksPath, httpapi.TasksPath + "/{id}"
	return []rule{
		row("GET "+all, view, filtered, "Durable tasks, the newest first.").query("project name version state parent search limit from").returns(httpapi.TaskPage{}),
		row("POST "+all, call, filtered, "Start tasks of a declared function.").unaudited().takes(controller.Start{}).returns([]tasks.ID{}),
		row("POST "+all+"/wait", call, filtered, "Wait for tasks, and fetch their results.").unaudited().takes(httpapi.TaskWait{}).returns([]httpapi.TaskResult{}),
		row("GET "+one, anyRole, filtered, "Show a task with its attempts.").query("steps").returns(tasks.View{}),
		row("POST "+one+"/cancel", call, filtered, "Cancel a task.").returns(tasks.View{}),
		row("POST "+one+"/retry", develop, filtered, "Retry a task that did not succeed, from the step that ?from= names.").query("from").returns(tasks.View{}),
		row("POST "+one+"/undo", develop, filtered, "Run the undo calls that an unsuccessful task has left.").returns(tasks.View{}),
		row("POST "+one+"/events", call, filtered, "Send an event to a task.").unaudited().takes(controller.Message{}).returns(tasks.View{}),
		row("GET "+one+"/events", view, filtered, "The value of an event in a list, which is empty if it was not sent.").query("name number").returns([][]byte{}),
		row("GET "+one+"/next-event", view, filtered, "The first event of a name that no wait has taken.").query("name number").returns(controller.NextEvent{}),
		row("GET "+one+"/items", call, filtered, "Wait for a page of a task's stream.").query("after seconds").returns(controller.StreamPage{}),
		row("GET "+one+"/stream", call, filtered, "Follow a task's stream as server-sent events.").query("after").returns(openapi.Any),
		row("GET "+one+"/reply", call, filtered, "Wait for the reply to an event that has a key.").query("name key seconds").returns(controller.Reply{}),
		row("POST "+all+"/send-or-start", call, filtered, "Send an event to the open task of a key, or to a new one.").unaudited().takes(controller.Start{}).returns([]tasks.ID{}),
		row("POST "+one+"/pause", develop, filtered, "Keep a task from workers.").returns(tasks.View{}),
		row("POST "+one+"/resume", develop, filtered, "Let a paused task continue.").returns(tasks.View{}),
		row("POST "+all+"/functions/pause", develop, filtered, "Keep all tasks of a function from workers.").takes(httpapi.TaskQueue{}).returns(tasks.Project{}),
		row("POST "+all+"/functions/resume", develop, filtered, "Let the tasks of a paused function continue.").takes(httpapi.TaskQueue{}).returns(tasks.Project{}),
		row("POST "+all+"/move", develop, filtered, "Move tasks to another version, after a dry run of their journals.").takes(tasks.Move{}).returns([]tasks.Moved{}),
		row("GET "+one+"/steps", view, filtered, "The steps of a task.").query("results").returns([]tasks.Step{}),
		row("GET "+one+"/step", view, filtered, "The stored result of one step.").query("name").returns(openapi.Any),
		row("GET "+one+"/log", view, filtered, "A part of what the attempts printed.").query("attempt from").returns(httpapi.TaskLog{}),
		row("GET "+all+"/functions", anyRole, filtered, "Find the queue of a function's latest version.").query("project name release").returns(httpapi.TaskQueue{}),
		row("POST "+all+"/functions", develop, filtered, "Declare or deploy a function.").takes(controller.Declaration{}).returns(httpapi.TaskQueue{}),
		row("GET "+all+"/values", develop, filtered, "Read a large input.").query("queue sha256").returns([]byte{}),
		row("POST "+all+"/values", develop, filtered, "Store a large input.").unaudited().takes(httpapi.TaskValue{}).returns(openapi.Any),
		row("GET "+all+"/projects", view, filtered,
			"Projects, with their schedules. `?schedules=0` leaves the schedules out.").query("schedules").returns([]tasks.Project{}),
		row("PATCH "+all+"/projects", develop, filtered, "Change a project's retention.").takes(tasks.Project{}).returns(tasks.Project{}),
		row("DELETE "+all+"/projects", develop, filtered, "Delete a project and its tasks.").query("name").returns(tasks.Project{}),
		row("POST "+all+"/functions/check", develop, filtered, "Load a function's code in a worker, and store nothing.").takes(controller.Declaration{}).returns(openapi.Any),
		row("GET "+all+"/schedules", view, filtered, "Schedules, by project and name.").query("project name from limit").returns([]tasks.ScheduleView{}),
		row("POST "+all+"/schedules/pause", develop, filtered, "Pause a schedule.").query("project name").returns(tasks.ScheduleView{}),
		row("POST "+all+"/schedules/resume", develop, filtered, "Resume a schedule at its next time.").query("project name").returns(tasks.ScheduleView{}),
		row("POST "+all+"/schedules/run", develop, filtered,
			"Start a schedule's task now. `last` in the answer is the new task.").query("project name").returns(tasks.ScheduleView{}),
		row("DELETE "+all+"/schedules", develop, filtered, "Delete a schedule.").query("project name").returns(tasks.ScheduleView{}),
		row("GET "+all+"/releases", admin, clusterWide, "A node counts the open tasks of earlier releases.").query("project").returns(tasks.Remaining{}),
		row("POST "+all+"/batches", admin, clusterWide, "A node starts the tasks of a trigger.").query("project").
			takes(controller.Batch{}).returns(controller.Backlog{}),
		row("PUT "+all+"/releases", admin, clusterWide, "A node switches the tasks of an application.").takes(object{}).returns(openapi.Any),
		row("DELETE "+all+"/releases", admin, clusterWide, "A node deletes the tasks of an application.").query("project").returns(tasks.Project{}),
		row("POST "+all+"/news", admin, clusterWide, "A worker reports on its attempts.").unaudited().takes(object{}).returns(object{}),
		row("GET "+all+"/pulse", admin, clusterWide, "The seconds that a worker may go on without an answer from its daemon.").returns(0.0),
	}
}

func actorRows() []rule {
	const one, dead, message = "/actors/{system}/{name}", "/yr/v1/actors/dead-letters", "delay wait key"
	return []rule{
		row("GET /actors", view, filtered, "Registered types of actors.").returns(yr.ActorPage[yr.ActorTypeView]{}),
		row("PUT /actors", develop, filtered, "Register classes, as yr.actors does. With ?check=1, a worker loads them first.").query("check").takes(workers.Classes{}).returns(openapi.Any),
		row("POST /actors", call, filtered,
			"Publish a message to a topic. It is sent once for each `key`, and `action` overrides the subscribers' own. A channel of Spawn is the topic `SYSTEM:CHANNEL`.").unaudited().query("topic action " + message).takes(openapi.Any).returns(openapi.Any),
		row("GET /actors/{system}", view, filtered, "The actors of a system.").query("limit after").returns(yr.ActorPage[yr.ActorView]{}),
		row("DELETE /actors/{system}", develop, filtered,
			"Unregister a system. Its states stay, its timers end, and its stored messages become dead letters as they come due.").returns(openapi.Any),
		row("GET "+one, view, filtered, "Show an actor.").returns(yr.ActorView{}),
		row("DELETE "+one, develop, filtered,
			"Delete an actor with its history, timers, subscriptions, keys, stored messages and dead letters.").returns(openapi.Any),
		row("POST "+one+"/{action}", call, filtered, "Call an actor.").unaudited().query("async stored noted parent callers " + message).takes(openapi.Any).returns(openapi.Any),
		row("GET "+one+"/history", view, filtered, "The revisions of its state, the newest first.").query("limit before").returns(yr.ActorPage[yr.ActorRevision]{}),
		row("PUT "+one+"/state", develop, filtered, "Restore an earlier state.").query("revision at").returns(yr.ActorRestored{}),
		row("GET "+dead, view, filtered, "Messages that have used up their attempts.").query("system name id limit after").returns(yr.ActorPage[yr.DeadLetter]{}),
		row("POST "+dead+"/retry", develop, filtered, "Send dead letters again.").query("system name id all").returns(yr.DeadLetterCount{}),
		row("DELETE "+dead, develop, filtered, "Discard dead letters.").query("system name id all").returns(yr.DeadLetterCount{}),
		row("PUT /yr/v1/actors/schema", admin, clusterWide, "Add protobuf types, which all actors share.").takes(rawBytes).returns(yr.ActorPage[string]{}),
		row("POST /yr/v1/actors/import", admin, clusterWide, "Store decrypted states from Spawn, as `yr actors import` does.").
			takes(yr.ActorImport{}).returns(yr.ActorImportAnswer{}),
		row("POST /yr/v1/actors/port", admin, clusterWide, "Hold a port for a Spawn SDK open while the request lasts.").query("host port").returns(map[string]int{}),
	}
}

func sandboxRows() []rule {
	const one, command = httpapi.SandboxesPath + "/{id}", httpapi.SandboxesPath + "/{id}/commands/{n}"
	bySandbox := scope{byID.name, func(g *Gateway, r tenantRequest) error {
		if contained.IsID(r.wildcard()) { // a name within the tenant
			return nil
		}
		return g.checkWork(r, "ID", r.wildcard())
	}}
	var passedOn []rule
	for _, pattern := range sandboxes.GuestPatterns {
		passedOn = append(passedOn, row(pattern, develop, filtered, "Run an action in a sandbox, or transfer a file.").unaudited().returns(openapi.Any))
	}
	for _, method := range sandboxes.PortMethods {
		passedOn = append(passedOn, row(method+" "+sandboxes.PortPattern, develop, filtered, "Reach a published port of a sandbox.").unaudited().returns(openapi.Any))
	}
	envelope := httpapi.SandboxEnvelope{}
	return append(passedOn,
		row("GET "+sandboxes.TerminalPath, develop, filtered, "Open a terminal in a sandbox, as a WebSocket.").query("instance command rows cols").returns(openapi.Any),
		row("GET "+sandboxes.WatchPath, develop, filtered, "Wait for commands in sandboxes, as a WebSocket.").returns(openapi.Any),
		row("POST "+one+"/invoke", develop, filtered, "Run an action in a sandbox.").unaudited().takes(object{}).returns(envelope),
		row("POST "+one+"/pause", develop, filtered, "Store a sandbox's files, and end its processes.").takes(object{}).returns(envelope),
		row("POST "+one+"/resume", develop, filtered, "Start a paused sandbox.").query("fromLastPause").returns(envelope),
		row("PUT "+one+"/handles/{handle}", develop, filtered,
			"Add a handle, which keeps a temporary sandbox. Its name has up to 64 bytes.").returns(httpapi.SandboxHolding{}),
		row("DELETE "+one+"/handles/{handle}", develop, filtered, "Release a handle. The last one deletes a temporary sandbox.").returns(envelope),
		row("POST "+one+"/snapshots", develop, filtered, "Take a snapshot of a sandbox's files.").takes(object{}).returns(envelope),
		row("POST "+one+"/reload", develop, filtered, "Not offered.").returns(envelope),
		row("PUT "+one+"/network", develop, filtered, "Not offered.").returns(envelope),
		row("GET "+httpapi.SnapshotsPath, view, filtered, "List snapshots of sandboxes.").query("name pageToken pageSize").returns(envelope),
		row("GET "+httpapi.SnapshotsPath+"/{id}", view, filtered, "Show a snapshot.").returns(envelope),
		row("DELETE "+httpapi.SnapshotsPath+"/{id}", develop, filtered, "Delete a snapshot.").returns(envelope),
		row("POST "+httpapi.SandboxesPath, develop, filtered, "Create a sandbox.").takes(httpapi.SandboxSpec{}).returns(httpapi.SandboxEnvelope{}),
		row("GET "+httpapi.SandboxesPath, view, filtered, "List sandboxes.").query("namespace").returns(httpapi.Page[yr.InstanceView]{}),
		row("GET "+one, view, filtered, "Show a sandbox.").returns(yr.InstanceView{}),
		row("DELETE "+one, develop, filtered, "End a sandbox.").returns(httpapi.SandboxEnvelope{}),
		row("POST "+one+"/commands", develop, filtered, "Start a command, for yrcli exec. This route may change.").takes(httpapi.SandboxCommand{}).returns(httpapi.CommandRef{}),
		row("POST "+command+"/input", develop, bySandbox, "Send input to a command.").unaudited().takes(httpapi.CommandInput{}).returns(0),
		row("POST "+command+"/output", develop, bySandbox, "Fetch a command's output.").unaudited().returns(httpapi.CommandOutput{}),
	)
}

// schedulerRows are the routes of openYuanrong's function master.
func schedulerRows() []rule {
	const global, manager, pages = "/global-scheduler/", "/instance-manager/", "page page_size"
	return []rule{
		row("GET "+strings.Join(scheduler.HealthPaths, ", GET "), everybody, shared, "Whether the daemon serves. /health/ready answers 503 while the node has no leader, is stopping, or is a master without a vote.").returns(map[string]string{}),
		row("GET "+httpapi.MasterInfoPath, everybody, shared, "Where the masters are. With a token, also the nodes and this node's ports.").returns(httpapi.MasterInfo{}),
		row("GET "+global+"queryagentcount", view, shared, "The number of live nodes.").returns(0),
		row("GET "+global+"resources, POST "+global+"resources", view, shared, "The resources of the cluster and of each node.").returns(httpapi.Resources{}),
		row("GET "+global+"queryagents", view, shared, "The nodes.").returns(object{}),
		row("GET "+global+"scheduling_queue", admin, clusterWide, "Instances and other work that wait for resources.").returns(object{}),
		row("POST "+global+"node/localschedulingstatus", admin, clusterWide, "Cordon a node.").query("node_id").returns(map[string]string{}),
		row("DELETE "+global+"node/localschedulingstatus", admin, clusterWide, "Uncordon a node.").query("node_id").returns(map[string]string{}),
		row("POST "+global+"evictagent", admin, clusterWide, "Evict the node agentID after at most timeoutSec seconds.").takes(object{}).returns(object{}),
		row("GET "+manager+"queryinstances", admin, clusterWide, "All instances.").query(pages).returns(object{}),
		row("GET "+manager+"named-ins", admin, clusterWide, "All named instances.").query(pages).returns(object{}),
		row("GET "+manager+"query-tenant-instances", view, filtered, "The instances of a tenant.").query("tenant_id instance_id node_id " + pages).returns(object{}),
		row("GET /api/instances", view, filtered, "The instances of a tenant: an array, or an object if a page is asked for.").query("tenant_id instance_id fields " + pages).returns(openapi.Any),
		row("GET "+manager+"query-debug-instances, GET /resource-group/rgroup", admin, clusterWide, "Not offered: answers 501."),
	}
}
