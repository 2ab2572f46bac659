// This file decides whether the faults explain what a program has reported. It does no I/O.

package mixed

import (
	"fmt"
	"regexp"
	"slices"
	"time"
)

// An instant is in seconds since 1970, as Python's time.time returns it.
type instant float64

func (i instant) String() string { return time.UnixMilli(int64(i * 1000)).Format("15:04:05.000") }

// An effect is what a fault may cost, according to docs/faults.md.
type effect int

const (
	delays    effect = iota // nothing may fail
	refuses                 // a master's disk is full
	moves                   // a drain: nothing may fail, and the node's values go to other nodes
	overflows               // a full node offers values to the node in the event's name: nothing may fail
	silences                // a long pause, a partition or a stalled disk: requests may fail, and nothing may be lost
	crashes                 // the daemon restarts; memory and workers survive
	stops                   // programs and workers end, and the node's values go to other nodes
	dies                    // the test has destroyed the node's memory
)

// An event is a fault that the test has caused. It ends when all nodes see each other again.
type event struct {
	name, node   string
	effect       effect
	began, ended instant
	before       placement // empty for a fault that explains nothing
}

const (
	overflowName = "logged: values offered to "
	leaveName    = "leave"
)

// aftermath is how many seconds after its end a fault still explains errors.
// A restarted daemon waits that long for its sessions and its peers.
const aftermath = 5

func (e event) overlaps(from, to instant) bool { return e.began <= to && from <= e.ended+aftermath }

// takesAway reports whether other nodes take over the node's keys.
func (e event) takesAway() bool {
	return e.effect == moves || e.effect == silences || e.effect >= stops
}

func (e event) String() string {
	return fmt.Sprintf("%v %s: %s (%.1f s)", e.began, e.node, e.name, e.ended-e.began)
}

// A report is the outcome of a step, or of one operation in it.
type report struct {
	Kind         string
	Outcome      string  // "ok", "error", "wrong", "lost" (a key in memory) or "killed" (the program)
	Code         int     // of an error; 0 if it is not a YRError
	Text         string  // the traceback
	Began, Ended instant // a lost value begins with its write

	Nodes   []string // where the step has asked for workers, and where its code has run
	Masters bool     // whether it has used what the masters store or own
	Key     key      // the key that it was using, if any

	// These describe the key's value.
	Writer       string  // the node where it was written, if it is large
	Acknowledged instant // when its write returned; 0 if the outcome is unknown
	Seen         instant // when it was last read
	Replicated   bool    // whether its write mode is REPLICATED
	Missing      bool    // of a replicated key that is reported lost: whether it may have had no value
}

// A judge decides about the reports of one program.
type judge struct {
	tenant        string
	home          string   // the program's node
	masters       []string // the nodes that store the records
	secondHolders bool     // whether large values are written to two nodes
	events        []event  // in the order in which they began
}

// Codes of docs/errors.md. Timeouts of get (4005) and a full store (4202) are not among them: no fault explains those.
var (
	lostWork    = []int{1007, 3001, 3002, 4299, 4306}
	lostStream  = []int{423000, 423005, 423009}
	retryable   = []int{9010, 421002}
	lostRequest = []int{3002, 9010}
	lostHost    = []int{3001} // An actor's process can run on another node than the actor (docs/actors.md).
)

// allowed has the errors that each kind of work may get when another node than its program's crashes, stops or dies.
// Kinds with retries have none.
var allowed = map[string][]int{
	"clients":     nil,
	"calls":       nil,
	"objects":     nil,
	"shuffle":     nil,
	"groups":      nil,
	"tasks":       nil,
	"recoverable": lostRequest, // of save_state
	"views":       lostRequest,
	"actors":      slices.Concat(lostRequest, lostHost),
	"graph":       lostWork,
	"generators":  lostWork,
	"instances":   lostWork,
	"containers":  lostWork,
	"keys":        slices.Concat(lostWork, lostRequest),
	"promises":    slices.Concat(lostWork, lostRequest),
	"expiry":      lostRequest,
	"locks":       lostRequest,
	"streams":     slices.Concat(lostWork, lostStream),
	"services":    {1007, 3002, 9000},
}

// allowedAtHome has the further errors that all work may get when the program's own node crashes, stops or dies.
var allowedAtHome = []int{1007, 1017, 3002, 4002, 4299, 4306, 9000}

// allowedWhenFull has the errors of the kinds of work that add data to a full disk.
var allowedWhenFull = map[string][]int{
	"keys": {4204}, "streams": {4204}, "tasks": {4204}, "actors": {4204}, "recoverable": {4204}, "containers": {4204, 4306},
	"promises": {4204}, "expiry": {4204}, "locks": {4204},
}

// makesRequests has the kinds of work that may get a retryable error while a node does not respond. The others must wait.
var makesRequests = []string{
	"clients", "keys", "promises", "expiry", "locks", "views", "recoverable", "actors", "streams",
}

// allowedInFailover has the errors of requests that were at a primary or a worker when that was replaced.
var allowedInFailover = map[string][]int{
	"keys": {3002}, "views": {3002}, "actors": {3001, 3002}, "services": {1007, 3002},
	"promises": {3002}, "expiry": {3002},
}

// explained reports whether the program may have this outcome.
func (j judge) explained(r report) bool {
	j.secondHolders = j.secondHolders || r.Replicated
	switch r.Outcome {
	case "lost":
		return j.explainsLoss(r)
	case "killed":
		return j.during(r, func(e event) bool { return e.node == j.home && e.effect >= stops })
	case "error":
		explains := func(e event) bool { return j.used(r, e) && e.explainsError(r, j.home) }
		return j.during(r, explains) || j.lostWithItsLineage(r) || j.foundNoSecondHolder(r)
	}
	return r.Outcome == "ok"
}

// during reports whether any fault at the time of the report matches.
func (j judge) during(r report, matches func(event) bool) bool {
	return slices.ContainsFunc(j.events, func(e event) bool { return e.overlaps(r.Began, r.Ended) && matches(e) })
}

// nodeOfLostWorker finds a worker's node in the error about its end. A worker runs elsewhere than its step has asked if
// that node is full, and cannot tell the step where if it is contained or ends in its start.
var nodeOfLostWorker = regexp.MustCompile(`its (?:worker ended while it ran|process ended) \([^;]*\bnode ([a-d])\b`)

// nodeOfLostQueue finds the node to which a service's request was forwarded. It is the first node that got a request, and
// no list shows it while the service has no instance.
var nodeOfLostQueue = regexp.MustCompile(`\bnode ([a-d]) was lost while it had the request`)

// used reports whether the work has used the node that the fault has struck.
func (j judge) used(r report, e event) bool {
	nodes := slices.Concat([]string{j.home}, r.Nodes, e.before.hosts[workload{j.tenant, r.Kind}])
	if found := nodeOfLostWorker.FindStringSubmatch(r.Text); found != nil && (r.Code == 1007 || r.Code == 3001) {
		nodes = append(nodes, found[1])
	}
	if found := nodeOfLostQueue.FindStringSubmatch(r.Text); found != nil && r.Kind == "services" && r.Code == 3002 {
		nodes = append(nodes, found[1])
	}
	asksLeader := r.Kind == "streams" && r.Code == 421002 // The leader has the name of every stream.
	if r.Masters || asksLeader {
		nodes = append(nodes, j.masters...)
	}
	if r.Key.Name != "" {
		nodes = slices.Concat(nodes, slices.Concat(e.before.slotHolders(r.Key)...), j.valueHolders(r, e))
	}
	// The objects, instances and streams of a drained node go to nodes that the program does not learn.
	return slices.Contains(nodes, e.node) || j.during(r, func(drain event) bool {
		handsOver := drain.effect == moves || drain.effect == stops
		return handsOver && r.Began < drain.ended && drain.began < e.began && slices.Contains(r.Nodes, drain.node)
	})
}

func (e event) explainsError(r report, home string) bool {
	switch {
	case e.effect == refuses:
		return slices.Contains(allowedWhenFull[r.Kind], r.Code)
	case e.name == leaveName: // The node waits for its programs, but cannot know of one that has not connected yet.
		return e.node == home && r.Kind == "session" && r.Code == 4002
	case e.effect >= silences && slices.Contains(retryable, r.Code) && slices.Contains(makesRequests, r.Kind):
		return true
	case e.effect == silences && slices.Contains(allowedInFailover[r.Kind], r.Code):
		return true
	case e.effect < crashes, e.effect == crashes && r.missesObject():
		return false
	}
	return slices.Contains(allowed[r.Kind], r.Code) || e.node == home && slices.Contains(allowedAtHome, r.Code)
}

// missingObject matches the messages of 4299, which are all that a dependent call's error has of it.
var missingObject = regexp.MustCompile(`lost when the node's daemon|no such object|does not exist|\(any more\)`)

func (r report) missesObject() bool {
	return r.Code == 4299 || r.Code == 4306 && missingObject.MatchString(r.Text)
}

// lostWithItsLineage reports whether the test has destroyed a node's results during a step, and also the daemon that
// would have made them again.
func (j judge) lostWithItsLineage(r report) bool {
	destroyed := j.during(r, func(e event) bool { return e.effect == dies && j.used(r, e) })
	crashed := j.during(r, func(e event) bool { return e.effect == crashes && e.node == j.home })
	return r.missesObject() && destroyed && crashed
}

// foundNoSecondHolder reports whether a large value was refused while the test had taken all other nodes away.
func (j judge) foundNoSecondHolder(r report) bool {
	if !j.secondHolders || r.Writer != j.home || r.Acknowledged != 0 || r.Code != 1002 && r.Code != 421002 {
		return false
	}
	available := func(node string) bool {
		return node != j.home && !j.during(r, func(e event) bool { return e.node == node && e.takesAway() })
	}
	return j.during(r, func(e event) bool { return e.takesAway() && !slices.ContainsFunc(e.before.members, available) })
}
