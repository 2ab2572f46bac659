package gateway

import (
	"slices"
	"strings"

	"yr/gateway/answer"
	"yr/gateway/api"
	"yr/gateway/frontend"
	"yr/gateway/iam"
	"yr/gateway/logs"
	"yr/gateway/openapi"
	"yr/gateway/sandboxes/sandbox"
	"yr/gateway/scheduler"
	"yr/gateway/tasks/shapes"
	"yr/pkg/audit"
	"yr/pkg/packages"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/workloads/actors/workers"
	"yr/workloads/services/results"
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

// whole is the scope of routes for administrators: they are about the whole cluster.
var whole scope

func table() []rule {
	return slices.Concat(accessRows(), clusterRows(), workRows(), serviceRows(), jobRows(), taskRows(), actorRows(), sandboxRows(), schedulerRows(), dashboardRows(), restRows())
}

func accessRows() []rule {
	abandon := row("GET /iam-server/v1/token/abandon, POST /iam-server/v1/token/abandon", anyRole, filtered, "Revoke the token in X-Auth.").loud().gives(tokens.Token{})
	abandon.endsToken = true
	return []rule{
		row("GET /yr/v1/openapi.json", everybody, shared, "This document.").gives(object{}),
		row("GET /yr/v1/whoami", anyRole, filtered, "The tenant, role and expiry of the request's token.").gives(iam.Identity{}),
		row("POST /yr/v1/tokens", admin, whole, "Create a token. The answer is the only place where its text appears.").takes(tokens.Request{}).gives(tokens.Issued{}),
		lists[tokens.Token](row("GET /yr/v1/tokens", admin, whole, "Valid tokens, the newest first.").query("tenant")),
		row("DELETE /yr/v1/tokens/{id}", admin, whole, "Revoke a token on all nodes.").gives(tokens.Token{}),
		row("GET /yr/v1/audit", develop, filtered, "The audit log, the newest entry first.").query("limit from").gives(audit.Page{}),
		row("GET /iam-server/v1/token/require, POST /iam-server/v1/token/require", admin, whole,
			"Create a token from the headers X-Tenant-Id, X-Role and X-TTL. Its text is in the header X-Auth of the answer.").loud().gives(tokens.Token{}),
		row("GET /iam-server/v1/token/auth, POST /iam-server/v1/token/auth", anyRole, filtered, "Check the token in X-Auth.").gives(iam.Identity{}),
		abandon,
		row("GET "+whosePath, admin, whole, "What this node knows about the tenant of an ID or job. Nodes ask each other.").query("kind id").gives(whose{}),
		row("GET "+sessionPath, develop, filtered, "Upgrade to a remote driver's session. The token is proved, not sent; see docs/http.md.").gives(rawBytes),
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
		row("GET /yr/v1/endpoint", everybody, shared, "Where this node's Unix socket is. An SDK uses it if boot_id is its own machine's.").gives(api.Endpoint{}),
		lists[yr.NodeView](row("GET /yr/v1/nodes", view, shared, "The machines of the cluster.")),
		row("GET /yr/v1/slots", view, shared, "Which node holds which range of keys, as far as this node knows.").gives(yr.DataView{}),
		row("POST /yr/v1/nodes/{node}/cordon", admin, whole, "Give a node no new work.").gives(cordon{}),
		row("DELETE /yr/v1/nodes/{node}/cordon", admin, whole, "Give a node work again.").gives(cordon{}),
		row("POST /yr/v1/nodes/{node}/drain", admin, whole, "Cordon a node and wait until it is empty.").query("timeout").gives(jsonLines),
		row("POST /yr/v1/nodes/{node}/evict", admin, whole, "Drain a node, and end what still runs after the grace period.").query("grace").gives(jsonLines),
		lists[yr.Remainder](row("GET /yr/v1/remainders", admin, whole, "What keeps this node from being empty, except calls.")),
		row("POST /yr/v1/leave", admin, whole, "Take this node out of its cluster.").gives(done{}),
		lists[api.MasterView](row("GET /yr/v1/masters", admin, whole, "The masters.")),
		row("DELETE /yr/v1/masters/{node}", admin, whole, "Remove a master's vote.").gives(done{}),
		row("GET /yr/v1/backup", admin, whole, "The durable state of the cluster. A backup that fails breaks the connection.").loud().gives(rawBytes),
		row("GET /yr/v1/backup/local", admin, whole, "A backup of what this master has. It needs no majority, and may lack the last writes.").loud().gives(rawBytes),
		row("GET /yr/v1/memory", admin, whole, "The MB that each worker of this node uses, by its ID.").gives(map[string]float64{}),
		row("GET /yr/v1/health", admin, whole, "Whether this node is ready, and what is wrong with its cluster or certificates.").gives(yr.Health{}),
		row("GET /yr/v1/counters", admin, whole, "This node's counters.").gives(counters{}),
		lists[yr.LoadView](row("GET /yr/v1/load", admin, whole, "The counters and shared memory of every node. Two answers give rates.").query("local")),
		row("GET /yr/v1/config", admin, whole, "The merged configuration, without secrets.").gives(object{}),
		row("GET /yr/v1/written", admin, whole, "The first files that were written into this node's copy of a package.").query("package").gives([]string{}),
		row("GET /yr/v1/debug/counters", admin, whole, "The counters, and the daemon's goroutines, descriptors and heap.").gives(counters{}),
		row("GET /yr/v1/debug/routes", admin, whole, "The patterns of the routes that this node has registered.").gives([]string{}),
		row("POST /yr/v1/debug/gc", admin, whole, "Collect garbage and return memory to the system.").quiet().gives(counters{}),
		row("GET /yr/v1/debug/loglevel", admin, whole, "The level of the daemon's logs.").gives(map[string]string{}),
		row("POST /yr/v1/debug/loglevel", admin, whole, "Change the level of the daemon's logs.").query("level").gives(map[string]string{}),
		row("GET /metrics", admin, whole, "This node's metrics for Prometheus.").gives(plainText),
	}
}

func workRows() []rule {
	type place struct {
		Worker string  `json:"worker"`
		Node   yr.Node `json:"node"`
	}
	const filters = "state node local"
	return []rule{
		lists[yr.InstanceView](row("GET /yr/v1/instances", view, filtered, "Instances of users' classes.").query("id job all " + filters)),
		lists[yr.InstanceView](row("GET /yr/v1/workers", view, filtered, "Everything that has a process: instances and stateless workers.").query("job " + filters)),
		lists[yr.CallView](row("GET /yr/v1/calls", view, filtered, "Calls that have not ended, the oldest first.").query("job " + filters)),
		lists[yr.ObjectView](row("GET /yr/v1/objects", view, filtered, "Objects that are referred to.").query("job " + filters)),
		lists[yr.GroupView](row("GET /yr/v1/groups", view, filtered, "Resource groups.").query("job " + filters)),
		lists[yr.DeviceView](row("GET /yr/v1/devices", view, filtered, "The processes that hold or wait for device objects.").query("name " + filters)),
		lists[yr.StreamView](row("GET /yr/v1/streams", view, filtered, "Streams, with their subscriptions and lag.").query("name " + filters)),
		row("DELETE /yr/v1/streams", develop, filtered, "Delete a stream that nobody has open.").query("name").gives(object{}),
		row("GET /yr/v1/why/{id}", view, byID, "What a call, instance, worker, object, service or node waits for, or why it ended.").query("local").gives(yr.Explanation{}),
		row("GET /yr/v1/logs/{id}", view, byID, "What a worker, or the worker of an instance or call, printed.").query("tail bytes stream follow").gives(plainText),
		row("GET /yr/v1/worker/{id}", view, byID, "Which worker's log belongs to an ID, and on which node it is.").gives(place{}),
		row("POST /yr/v1/output/{job}", develop, byJob, "Follow what all workers of a job print; see docs/http.md.").quiet().takes(map[string]logs.Cursor{}).gives(rawBytes),
	}
}

func serviceRows() []rule {
	// Functions are managed under two prefixes.
	meta := func(method, path string, who audience, s scope, summary string) rule {
		return row(method+" "+functionsPath+path+", "+method+" /admin/v1/functions"+path, who, s, summary).gives(object{})
	}
	type reservation struct {
		FuncName string `json:"funcName"`
	}
	type kill struct {
		InstanceID string `json:"instanceID"`
	}
	byFunction := byBody(func(_ *Gateway, r scoped, b reservation) error { return r.ownsFunction(b.FuncName) })
	byInstance := byBody(func(g *Gateway, r scoped, b kill) error { return g.checkOwner(r, "ID", b.InstanceID) })
	const session, contexts = functionsPath + "/{urn}/sessions/{id}", functionsPath + "/{urn}/session-contexts"
	managing := []rule{
		row("GET "+frontend.CapabilitiesPath, everybody, shared, "What the cluster offers to drivers.").gives(object{}),
		lists[yr.Function](row("GET /yr/v1/functions", view, filtered, "Registered functions.")),
		lists[yr.ServiceView](row("GET /yr/v1/services", view, filtered, "Versions of services, with their instances and queues.").query("node local")),
		lists[logs.Instance](row("GET /yr/v1/services/logs", view, filtered, "The Python instances of 0@SERVICE@[FUNCTION][:VERSION] that have a log.").query("name")),

		meta("POST", "", develop, filtered, "Register a function; see docs/services.md for the fields.").query("check").takes(object{}),
		meta("GET", "", view, filtered, "List functions, and say whether the node has a Python runtime.").query("name versionNumber pageIndex pageSize hasRuntime"),
		meta("GET", "/{name}", view, byURN, "Show a version of a function.").query("versionNumber"),
		meta("PUT", "/{name}", develop, byURN, "Change a function.").query("check").takes(object{}),
		meta("DELETE", "/{name}", develop, byURN, "Delete a function or one version.").query("versionNumber"),
		meta("POST", "/{name}/rollback", develop, byURN, "Go back to the previous release."),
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
			"Call a function; see docs/services.md for the headers. A public function needs no token.").quiet().takes(openapi.Any).gives(openapi.Any),
		row(resultPattern, call, byRequest, "The state and result of an asynchronous call.").gives(results.Result{}),

		row("POST "+session+"/interrupt", call, byURN, "Interrupt the request of a session.").quiet().gives(object{}),
		row("DELETE "+session, call, byURN, "End a session."),
		row("GET "+contexts, view, byURN, "List session contexts.").query("limit pageToken").gives(object{}),
		row("GET "+contexts+"/{context}", view, byURN, "Show a session context.").gives(object{}),
		row("GET "+contexts+"/{context}/turns", view, byURN, "List its turns.").query("limit pageToken").gives(object{}),
		row("GET "+contexts+"/{context}/turns/{turn}", view, byURN, "Show a turn.").gives(object{}),
		row("GET "+contexts+"/{context}/events", view, byURN, "List its events.").query("limit afterSeq turnId source eventType").gives(object{}),
		row("POST "+contexts+"/{context}/fork", develop, byURN, "Copy a session context up to a turn.").takes(object{}).gives(object{}),
		row("DELETE "+contexts+"/{context}", develop, byURN, "Delete a session context.").gives(object{}),
		row("GET /serverless/v1/stream/subscribe", call, filtered, "Receive the stream that the header X-Stream-Name names, one element a line.").gives(rawBytes),
		row("POST /frontend/v1/instance/kill, POST /serverless/v1/posix/instance/kill", develop, byInstance, "End an instance.").takes(kill{}).gives(answer.Error{}),
	}
	for i := range calling {
		calling[i].Failure = callError{}
	}
	return append(managing, calling...)
}

// callError covers the errors of openYuanrong's frontend, whose routes differ in them.
type callError struct {
	Code    any    `json:"code,omitempty"` // a number; of session contexts, a word
	Message string `json:"message,omitempty"`
	Trace   string `json:"trace_id,omitempty"`
	Error   string `json:"error,omitempty"` // instead of the others, if a result is missing
}

func jobRows() []rule {
	const adapter, one = "/api/adapter/api/jobs/", "/api/packages/{protocol}/{name}"
	byTenant := byBody(func(_ *Gateway, r scoped, s yr.Submission) error { return sameTenant(r.tenant, s.Tenant) })
	foreign := func(patterns string, who audience, summary string) rule {
		r := row(patterns, who, filtered, summary+" For the job clients of Ray and openYuanrong.").gives(openapi.Any)
		r.Failure = openapi.Any // mostly a JSON string
		return r
	}
	return []rule{
		lists[yr.SubmissionView](row("GET /yr/v1/jobs", view, filtered, "Submitted jobs, the newest first.").query("state node")),
		row("POST /yr/v1/jobs", develop, byTenant, "Submit a job.").takes(yr.Submission{}).gives(yr.SubmissionView{}),
		row("GET /yr/v1/jobs/{id}", view, filtered, "Show a job.").gives(yr.SubmissionView{}),
		row("DELETE /yr/v1/jobs/{id}", develop, filtered, "Delete a job that has ended.").gives(yr.SubmissionView{}),
		row("POST /yr/v1/jobs/{id}/stop", develop, filtered, "Stop a job.").gives(yr.SubmissionView{}),
		row("GET /yr/v1/jobs/{id}/log", view, filtered, "What a job printed.").query("follow").gives(plainText),

		row("GET /api/version", view, shared, "The version that Ray's job client asks for.").gives(map[string]string{}),
		foreign("POST /api/jobs, POST /api/jobs/{$}, POST /app/v1/posix/instance/create, POST "+adapter+"{$}", develop, "Submit a job.").takes(object{}),
		foreign("GET /api/jobs, GET /api/jobs/{$}, GET /app/v1/list, GET "+adapter+"{$}", view, "List jobs."),
		foreign("GET /api/jobs/{id}, GET /app/v1/getappinfo/{id}, GET "+adapter+"{id}", view, "Show a job."),
		foreign("POST /api/jobs/{id}/stop, POST /app/v1/posix/kill/{id}, POST "+adapter+"{id}/stop", develop, "Stop a job."),
		foreign("DELETE /api/jobs/{id}, DELETE /app/v1/delete/{id}, DELETE "+adapter+"{id}", develop, "Delete a job."),
		foreign("GET /api/jobs/{id}/logs", view, "What a job printed."),
		foreign("GET /api/jobs/{id}/logs/tail", view, "Follow a job's log over a WebSocket."),

		row("GET "+one, develop, filtered, "Describe a package of code. With ?download=1 the answer is the zip.").query("download").gives(packages.Package{}),
		row("PUT "+one, develop, filtered, "Upload a package.").takes(openapi.Media("application/zip")).gives(packages.Package{}),
		row("DELETE "+one, develop, filtered, "Delete a package.").gives(object{}),
	}
}

func taskRows() []rule {
	const all, one = shapes.Path, shapes.Path + "/{id}"
	return []rule{
		row("GET "+all, view, filtered, "Durable tasks, the newest first.").query("project name version state parent search limit from").gives(shapes.Page{}),
		row("POST "+all, call, filtered, "Start tasks of a declared function.").quiet().takes(controller.Start{}).gives([]tasks.ID{}),
		row("POST "+all+"/wait", call, filtered, "Wait for tasks, and fetch their results.").quiet().takes(shapes.Waiting{}).gives([]shapes.Result{}),
		row("GET "+one, anyRole, filtered, "Show a task with its attempts.").query("steps").gives(tasks.View{}),
		row("POST "+one+"/cancel", call, filtered, "Cancel a task.").gives(tasks.View{}),
		row("POST "+one+"/retry", develop, filtered, "Retry a task that did not succeed, from the step that ?from= names.").query("from").gives(tasks.View{}),
		row("POST "+one+"/events", call, filtered, "Send an event to a task.").quiet().takes(controller.Message{}).gives(tasks.View{}),
		row("GET "+one+"/events", view, filtered, "The value of an event in a list, which is empty if it was not sent.").query("name number").gives([][]byte{}),
		row("GET "+one+"/next-event", view, filtered, "The first event of a name that no wait has taken.").query("name number").gives(controller.NextEvent{}),
		row("POST "+one+"/pause", develop, filtered, "Keep a task from workers.").gives(tasks.View{}),
		row("POST "+one+"/resume", develop, filtered, "Let a paused task continue.").gives(tasks.View{}),
		row("POST "+all+"/functions/pause", develop, filtered, "Keep all tasks of a function from workers.").takes(shapes.Queue{}).gives(tasks.Project{}),
		row("POST "+all+"/functions/resume", develop, filtered, "Let the tasks of a paused function continue.").takes(shapes.Queue{}).gives(tasks.Project{}),
		row("POST "+all+"/move", develop, filtered, "Move tasks to another version, after a dry run of their journals.").takes(tasks.Move{}).gives([]tasks.Moved{}),
		row("GET "+one+"/steps", view, filtered, "The steps of a task.").gives([]tasks.Step{}),
		row("GET "+one+"/step", view, filtered, "The stored result of one step.").query("name").gives(openapi.Any),
		row("GET "+one+"/log", view, filtered, "A part of what the attempts printed.").query("attempt from").gives(shapes.Log{}),
		row("GET "+all+"/functions", anyRole, filtered, "Find the queue of a function's latest version.").query("project name").gives(shapes.Queue{}),
		row("POST "+all+"/functions", develop, filtered, "Declare or deploy a function.").takes(controller.Declaration{}).gives(shapes.Queue{}),
		row("GET "+all+"/values", develop, filtered, "Read a large input.").query("queue sha256").gives([]byte{}),
		row("POST "+all+"/values", develop, filtered, "Store a large input.").quiet().takes(shapes.Value{}).gives(openapi.Any),
		row("GET "+all+"/projects", view, filtered, "Projects, with their schedules.").gives([]tasks.Project{}),
		row("PATCH "+all+"/projects", develop, filtered, "Change a project's retention.").takes(tasks.Project{}).gives(tasks.Project{}),
		row("DELETE "+all+"/projects", develop, filtered, "Delete a project and its tasks.").query("name").gives(tasks.Project{}),
		row("POST "+all+"/news", admin, whole, "A worker reports on its attempts.").quiet().takes(object{}).gives(object{}),
		row("GET "+all+"/pulse", admin, whole, "The seconds that a worker may go on without an answer from its daemon.").gives(0.0),
	}
}

func actorRows() []rule {
	const one, dead, message = "/actors/{system}/{name}", "/yr/v1/actors/dead-letters", "delay wait key"
	return []rule{
		row("GET /actors", view, filtered, "Registered types of actors.").gives(yr.ActorPage[yr.ActorTypeView]{}),
		row("PUT /actors", develop, filtered, "Register classes, as yr.actors does.").takes(workers.Classes{}).gives(openapi.Any),
		row("POST /actors", call, filtered, "Publish a message to a topic.").quiet().query("topic action " + message).takes(openapi.Any).gives(openapi.Any),
		row("GET /actors/{system}", view, filtered, "The actors of a system.").query("limit after").gives(yr.ActorPage[yr.ActorView]{}),
		row("DELETE /actors/{system}", develop, filtered, "Unregister a system. Its states stay.").gives(openapi.Any),
		row("GET "+one, view, filtered, "Show an actor.").gives(yr.ActorView{}),
		row("DELETE "+one, develop, filtered, "Delete an actor and its history.").gives(openapi.Any),
		row("POST "+one+"/{action}", call, filtered, "Call an actor.").quiet().query("async stored noted parent callers " + message).takes(openapi.Any).gives(openapi.Any),
		row("GET "+one+"/history", view, filtered, "The revisions of its state, the newest first.").query("limit before").gives(yr.ActorPage[yr.ActorRevision]{}),
		row("PUT "+one+"/state", develop, filtered, "Restore an earlier state.").query("revision at").gives(yr.ActorRestored{}),
		row("GET "+dead, view, filtered, "Messages that have used up their attempts.").query("system name id limit after").gives(yr.ActorPage[yr.DeadLetter]{}),
		row("POST "+dead+"/retry", develop, filtered, "Send dead letters again.").query("system name id all").gives(yr.DeadLetterCount{}),
		row("DELETE "+dead, develop, filtered, "Discard dead letters.").query("system name id all").gives(yr.DeadLetterCount{}),
		row("PUT /yr/v1/actors/schema", admin, whole, "Add protobuf types, which all actors share.").takes(rawBytes).gives(yr.ActorPage[string]{}),
		row("POST /yr/v1/actors/port", admin, whole, "Hold a port for a Spawn SDK open while the request lasts.").query("host port").gives(map[string]int{}),
	}
}

func sandboxRows() []rule {
	const one, command = sandbox.Path + "/{id}", sandbox.Path + "/{id}/commands/{n}"
	bySandbox := scope{byID.name, func(g *Gateway, r scoped) error { return g.checkOwner(r, "ID", r.wildcard()) }}
	return []rule{
		row("POST "+sandbox.Path, develop, filtered, "Create a sandbox.").takes(sandbox.Wanted{}).gives(sandbox.Envelope{}),
		row("GET "+sandbox.Path, view, filtered, "List sandboxes.").query("namespace").gives(answer.Page[yr.InstanceView]{}),
		row("GET "+one, view, filtered, "Show a sandbox.").gives(yr.InstanceView{}),
		row("DELETE "+one, develop, filtered, "End a sandbox.").gives(sandbox.Envelope{}),
		row("POST "+one+"/commands", develop, filtered, "Start a command, for yrcli exec.").takes(sandbox.Command{}).gives(sandbox.Started{}),
		row("POST "+command+"/input", develop, bySandbox, "Send input to a command.").quiet().takes(sandbox.Input{}).gives(0),
		row("POST "+command+"/output", develop, bySandbox, "Fetch a command's output.").quiet().gives(sandbox.Output{}),
	}
}

// schedulerRows are the routes of openYuanrong's function master.
func schedulerRows() []rule {
	const global, manager, pages = "/global-scheduler/", "/instance-manager/", "page page_size"
	return []rule{
		row("GET "+strings.Join(scheduler.HealthPaths, ", GET "), everybody, shared, "Whether the daemon serves. /health/ready answers 503 while the node has no leader, is stopping, or is a master without a vote.").gives(map[string]string{}),
		row("GET "+scheduler.PublicPath, everybody, shared, "Where the masters are. With a token, also the nodes and this node's ports.").gives(scheduler.MasterInfo{}),
		row("GET "+global+"queryagentcount", view, shared, "The number of live nodes.").gives(0),
		row("GET "+global+"resources, POST "+global+"resources", view, shared, "The resources of the cluster and of each node.").gives(scheduler.Resources{}),
		row("GET "+global+"queryagents", view, shared, "The nodes.").gives(object{}),
		row("GET "+global+"scheduling_queue", admin, whole, "Instances that wait for resources.").gives(object{}),
		row("POST "+global+"node/localschedulingstatus", admin, whole, "Cordon a node.").query("node_id").gives(map[string]string{}),
		row("DELETE "+global+"node/localschedulingstatus", admin, whole, "Uncordon a node.").query("node_id").gives(map[string]string{}),
		row("POST "+global+"evictagent", admin, whole, "Evict the node agentID after at most timeoutSec seconds.").takes(object{}).gives(object{}),
		row("GET "+manager+"queryinstances", admin, whole, "All instances.").query(pages).gives(object{}),
		row("GET "+manager+"named-ins", admin, whole, "All named instances.").query(pages).gives(object{}),
		row("GET "+manager+"query-tenant-instances", view, filtered, "The instances of a tenant.").query("tenant_id instance_id node_id " + pages).gives(object{}),
		row("GET /api/instances", view, filtered, "The instances of a tenant: an array, or an object if a page is asked for.").query("tenant_id instance_id fields " + pages).gives(openapi.Any),
		row("GET "+manager+"query-debug-instances, GET /resource-group/rgroup", admin, whole, "Not offered: answers 501."),
	}
}
