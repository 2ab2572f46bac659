package storage

// What a record's key says about its kind, its owner, and whether it may be written to a full disk.
// The prefixes are stored formats, so they also hold for the writes of older nodes.

import (
	"net/url"
	"slices"
	"strings"

	"yr/pkg/durable"
	"yr/pkg/share"
	"yr/pkg/yr"
	"yr/store/secondlevel"
)

// The kinds of records.
const (
	Keys     = "keys"
	Tasks    = "tasks"
	Actors   = "actors"
	Services = "services"
	Jobs     = "jobs"
	Packages = "packages"
	Programs = "programs" // the records API, and snapshots of sandboxes
	Streams  = "streams"
	Logs     = "logs" // of services
	Audit    = "audit"
	Cluster  = "cluster"
)

// refusal says which writes under a prefix are refused when there is no space. Deletions never are.
type refusal int

const (
	never      refusal = iota // bookkeeping, which deletions, cancellations and failovers need
	onCreation                // only under the condition that the record does not exist
	always
)

type rule struct {
	prefix  string
	kind    string
	refused refusal
	// owner finds a record's owner in the key after the prefix. That is a tenant, unless the kind has a Resolver.
	owner func(rest string) string
}

// The first rule that matches applies.
var rules = []rule{
	// One transaction of tasks mixes new work with cancellations, so their controller asks AdmitTenant instead.
	{"tasks/projects/", Tasks, never, nobody},
	{"tasks/schedules/", Tasks, never, nobody},
	{"tasks/queues/", Tasks, never, nobody},
	{"tasks/code/", Tasks, never, firstSegment},
	{"tasks/versions/", Tasks, never, firstSegment},
	{"tasks/sources/", Tasks, always, nobody},
	{"tasks/", Tasks, never, taskQueue},

	{"keys/heads/", Keys, always, secondlevel.TenantOfPath},
	{"keys/values/", Keys, always, secondlevel.TenantOfPath},
	{"keys/chunks/", Keys, always, secondlevel.TenantOfUpload},
	{"keys/active/", Keys, always, secondlevel.TenantOfUpload},
	{"keys/uploads/", Keys, never, secondlevel.TenantOfUpload},

	{"actors/heads/", Actors, onCreation, actorSystem},
	{"actors/states/", Actors, always, actorSystem},
	{"actors/receipts/", Actors, always, actorSystem},
	{"actors/letters/", Actors, always, actorSystem},
	{"actors/letters.tasks/", Actors, always, actorSystem},
	{"actors/letters.dead/", Actors, always, actorSystem},
	{"actors/", Actors, never, nobody},

	{"services/requests/", Services, always, nobody},
	{"services/histories/", Services, always, urnTenant},
	{"services/contexts/", Services, onCreation, urnTenant},
	{"services/turns/", Services, always, urnTenant},
	{"services/leases/", Cluster, never, nobody},
	{"services/", Services, never, nobody},
	{"logs/services/", Logs, always, escapedSegment},
	{"logs/", Services, always, nobody},
	{"functions/", Services, onCreation, firstSegment},
	{"applications/data/heads/", Services, onCreation, firstSegment},
	{"applications/data/releases/", Services, never, firstSegment}, // their number is bounded, and a rollback must work
	{"applications/data/attempts/", Services, always, firstSegment},
	{"applications/data/secrets/", Services, onCreation, firstSegment},
	{"applications/data/snapshots/", Services, always, firstSegment},
	{"applications/data/triggers/", Services, never, firstSegment}, // part of a release
	{"applications/data/trigger-states/", Services, always, firstSegment},
	{"applications/data/trigger-letters/", Services, always, firstSegment},
	{"triggers/receipts/", Services, always, firstSegment},

	{"jobs/states/", Jobs, onCreation, firstSegment},
	{"jobs/logs/", Jobs, always, nobody},
	{"jobs/", Jobs, never, nobody},

	{"streams/heads/", Streams, onCreation, escapedSegment},
	{"streams/batches/", Streams, always, escapedSegment},
	{"streams/index/", Streams, always, escapedSegment},
	{"streams/takeovers", Streams, never, nobody},

	{"packages/chunks/", Packages, always, nobody},
	{"packages/", Packages, never, nobody},
	{"programs/", Programs, always, escapedSegment},
	{"sandboxes/", Programs, onCreation, firstSegment},
	{"sandbox-files/", Programs, always, firstSegment},
	{"sandbox-sets/", Programs, never, firstSegment},
	{"audit/", Audit, never, nobody},

	{share.ChargesPrefix + share.Upload, Packages, always, escapedSegment},
	{share.ChargesPrefix + share.AsyncCall, Services, always, escapedSegment},
	{share.ChargesPrefix + share.AsyncResult, Services, never, escapedSegment},
	{share.ChargesPrefix + share.JobOutput, Jobs, never, escapedSegment},
}

var defaultRule = rule{"", Cluster, never, nobody}

// hot: every write.
func ruleOf(key string) *rule {
	for i := range rules {
		if strings.HasPrefix(key, rules[i].prefix) {
			return &rules[i]
		}
	}
	return &defaultRule
}

func accountOf(key string) accountKey {
	r := ruleOf(key)
	return accountKey{r.kind, r.owner(key[len(r.prefix):])}
}

// addsData reports whether a write of a transaction is refused when there is no space.
func addsData(t *durable.Txn, w *durable.Write) bool {
	if w.Delete {
		return false
	}
	refused := ruleOf(w.Key).refused
	return refused == always || refused == onCreation && slices.Contains(t.If, durable.Condition{Key: w.Key})
}

// isOutput reports whether a key has the output of running work. That counts for its tenant, but is bounded, and so
// is not refused for a quota.
func isOutput(key string) bool {
	return ruleOf(key).kind == Logs || strings.HasPrefix(key, share.ChargesPrefix+share.JobOutput) ||
		strings.HasPrefix(key, share.ChargesPrefix+share.AsyncResult)
}

func nobody(string) string { return "" }

func firstSegment(rest string) string {
	segment, _, _ := strings.Cut(rest, "/")
	return segment
}

func escapedSegment(rest string) string {
	segment, _ := url.PathUnescape(firstSegment(rest))
	return segment
}

func urnTenant(rest string) string {
	u, _ := yr.ParseURN(firstSegment(rest))
	return string(u.Tenant)
}

func actorSystem(rest string) string {
	system, _, _ := strings.Cut(rest, "\x1f")
	return system
}

// taskQueue returns the prefix that the IDs of a queue's invocations share.
func taskQueue(rest string) string {
	const length = len("inv-00000000")
	at := strings.Index(rest, "inv-")
	if at < 0 || len(rest) < at+length {
		return ""
	}
	return rest[at : at+length]
}
