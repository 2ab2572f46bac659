// This file decides whether the faults explain what a program has reported. It does no I/O.

package mixed

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
}

const (
	overflowName           = "logged: values offered to "
	leaveName              = "leave"
	replicatedPowerOffName = "power off while every key has two copies"
)

// aftermath is how many seconds after its end a fault still explains errors.
// A restarted daemon waits that long for its sessions and its peers.
const aftermath = 5

// copyTime is how many seconds after a node's absence keys may still lack their second copy.
const copyTime = 20

func (e event) overlaps(from, to instant) bool { return e.began <= to && from <= e.ended+aftermath }

func (e event) String() string {
	return fmt.Sprintf("%v %s: %s (%.1f s)", e.began, e.node, e.name, e.ended-e.began)
}

// A report is the outcome of a step, or of one operation in it.
type report struct {
	Kind         string
	Outcome      string  // "ok", "error", "wrong", "lost" (a key that is only in memory) or "killed" (the program)
	Code         int     // of an error; 0 if it is not a YRError
	Text         string  // the traceback
	Holder       string  // the node where a lost large value was written
	Seen         instant // when a lost key was last read
	Began, Ended instant // a lost value begins with its write
}

// Codes of docs/errors.md. Timeouts of get (4005) and a full store (4202) are not among them: no fault explains those.
var (
	lostWork    = []int{1007, 3001, 3002, 4299, 4306}
	lostStream  = []int{423000, 423005, 423009}
	retryable   = []int{9010, 421002}
	lostRequest = []int{3002, 9010}
	lostHost    = []int{3001} // An actor's process can run on another node than the actor (docs/actor-reference.md).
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
	"streams":     slices.Concat(lostWork, lostStream),
	"services":    {1007, 3002, 9000},
}

// allowedAtHome has the further errors that all work may get when the program's own node crashes, stops or dies.
var allowedAtHome = []int{1007, 1017, 3002, 4002, 4299, 4306, 9000}

// allowedWhenFull has the errors of the kinds of work that add data to a full disk.
var allowedWhenFull = map[string][]int{
	"keys": {4204}, "streams": {4204}, "tasks": {4204}, "actors": {4204}, "recoverable": {4204}, "containers": {4204, 4306},
}

// makesRequests has the kinds of work that may get a retryable error while a node does not respond. The others must wait.
var makesRequests = []string{"clients", "keys", "views", "recoverable", "actors", "streams"}

// allowedInFailover has the errors of requests that were at a primary or a worker when that was replaced.
var allowedInFailover = map[string][]int{
	"keys": {3002}, "views": {3002}, "actors": {3001, 3002}, "services": {1007, 3002},
}

// explained reports whether a program on the node home may have this outcome.
func explained(r report, home string, events []event) bool {
	if r.Outcome == "lost" {
		return lostWithItsBytes(r, events) || lostWithItsSlot(r, events)
	}
	return r.Outcome == "ok" || lostWithItsLineage(r, home, events) || slices.ContainsFunc(events, func(e event) bool {
		killed := r.Outcome == "killed" && e.node == home && e.effect >= stops
		return e.overlaps(r.Began, r.Ended) && (killed || r.Outcome == "error" && e.explainsError(r, home))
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
func lostWithItsLineage(r report, home string, events []event) bool {
	var destroyed, crashed bool
	for _, e := range events {
		if e.overlaps(r.Began, r.Ended) {
			destroyed = destroyed || e.effect == dies
			crashed = crashed || e.effect == crashes && e.node == home
		}
	}
	return r.Outcome == "error" && r.missesObject() && destroyed && crashed
}

// destroyedSince reports whether the event has destroyed memory since a lost key was last written or read.
func (e event) destroyedSince(r report) bool {
	return e.effect == dies && e.overlaps(max(r.Began, r.Seen), r.Ended)
}

// lostWithItsBytes reports whether the test has destroyed a node that may have had the only bytes of a large value.
func lostWithItsBytes(r report, events []event) bool {
	moved := false // whether the value may be on any node
	holders := map[string]bool{r.Holder: true}
	for _, e := range events {
		holds := holders[e.node] || moved
		switch {
		case !holds || !e.overlaps(r.Began, r.Ended):
		case e.destroyedSince(r):
			return true
		case e.effect == overflows:
			holders[strings.TrimPrefix(e.name, overflowName)] = true
		case e.effect == moves || e.effect >= stops:
			moved = true
		}
	}
	return false
}

// lostWithItsSlot reports whether the test has destroyed a node while it may have had the only current copy of a key,
// because the test had taken a second node away.
func lostWithItsSlot(r report, events []event) bool {
	for _, e := range events {
		if !e.destroyedSince(r) || e.name == replicatedPowerOffName {
			continue
		}
		for _, other := range events {
			absent := other.effect == moves || other.effect == silences || other.effect >= stops
			if absent && other.node != e.node && other.began <= e.ended && e.began <= other.ended+copyTime {
				return true
			}
		}
	}
	return false
}

func TestOnlyAMatchingFaultExplainsAnOutcome(t *testing.T) {
	on := func(node string, e effect) []event { return []event{{node: node, effect: e, began: 100, ended: 110}} }
	failed := func(kind string, code int) report {
		return report{Kind: kind, Outcome: "error", Code: code, Began: 90, Ended: 105}
	}
	between := func(began, ended instant) report {
		return report{Kind: "graph", Outcome: "error", Code: 3002, Began: began, Ended: ended}
	}
	lost := report{Outcome: "lost", Holder: "b", Ended: 500}
	small := report{Outcome: "lost", Ended: 500}
	both := func(b, c effect) []event { return append(on("b", b), on("c", c)...) }
	earlier := func(ended instant, name string) []event {
		return []event{{"", "b", dies, 0, ended}, {name, "c", dies, 100, 110}}
	}
	dependent := report{Kind: "shuffle", Outcome: "error", Code: 4306, Text: "no such object", Ended: 105}
	overflow := event{overflowName + "c", "b", overflows, 50, 50}
	leaves := func(node string) []event { return []event{{leaveName, node, moves, 100, 110}} }
	for name, row := range map[string]struct {
		report report
		events []event
		want   bool
	}{
		"an error at a death":                 {failed("graph", 3002), on("b", dies), true},
		"an error without a fault":            {failed("graph", 3002), nil, false},
		"an error at a short pause":           {failed("graph", 3002), on("b", delays), false},
		"an actor's host at a stop":           {failed("actors", 3001), on("b", stops), true},
		"an actor's host at a drain":          {failed("actors", 3001), on("b", moves), false},
		"an error at a drain":                 {failed("graph", 3002), on("b", moves), false},
		"no connection to a node that leaves": {failed("session", 4002), leaves("a"), true},
		"the same when another node leaves":   {failed("session", 4002), leaves("b"), false},
		"the same at a drain":                 {failed("session", 4002), on("a", moves), false},
		"a connected program at a leave":      {failed("calls", 4002), leaves("a"), false},
		"a write to a full disk":              {failed("keys", 4204), on("b", refuses), true},
		"a call beside a full disk":           {failed("calls", 4204), on("b", refuses), false},
		"an error before the fault":           {between(90, 99), on("b", dies), false},
		"an error long after the fault":       {between(116, 120), on("b", dies), false},
		"an error in spite of retries":        {failed("calls", 3002), on("b", dies), false},
		"the same when its own daemon fails":  {failed("calls", 3002), on("a", crashes), true},
		"a hang":                              {failed("graph", 4005), on("a", dies), false},
		"an error without a code":             {failed("graph", 0), on("a", dies), false},
		"wrong bytes":                         {report{Outcome: "wrong", Code: 3002, Ended: 105}, on("a", dies), false},
		"a program killed with its node":      {report{Outcome: "killed", Ended: 105}, on("a", dies), true},
		"a program killed on a healthy node":  {report{Outcome: "killed", Ended: 105}, on("b", dies), false},
		"a value lost with its node":          {lost, on("b", dies), true},
		"a value lost with another node":      {lost, on("c", dies), false},
		"a value lost where it overflowed":    {lost, []event{overflow, on("c", dies)[0]}, true},
		"a value lost beside an overflow":     {lost, []event{overflow, on("a", dies)[0]}, false},
		"a value lost at a stop":              {lost, on("b", stops), false},
		"a value lost where it may have gone": {lost, append(on("b", moves), on("c", dies)...), true},

		"a request in an outage":            {failed("keys", 421002), on("b", silences), true},
		"a request at a short pause":        {failed("keys", 421002), on("b", delays), false},
		"a call in an outage":               {failed("graph", 3002), on("a", silences), false},
		"an instance in an outage":          {failed("instances", 1007), on("b", silences), false},
		"a stream in an outage":             {failed("streams", 423005), on("b", silences), false},
		"a program killed in an outage":     {report{Outcome: "killed", Ended: 105}, on("a", silences), false},
		"a value lost in an outage":         {lost, both(silences, silences), false},
		"a value read after the death":      {report{Outcome: "lost", Holder: "b", Seen: 200, Ended: 500}, on("b", dies), false},
		"an object lost at a crash":         {failed("shuffle", 4299), on("a", crashes), false},
		"an argument lost at a crash":       {dependent, on("a", crashes), false},
		"the same beside a death":           {dependent, append(on("b", dies), on("a", crashes)...), true},
		"the same with its lineage intact":  {dependent, both(dies, crashes), false},
		"a key lost with one node":          {small, on("b", dies), false},
		"a key lost with two nodes":         {small, both(dies, dies), true},
		"a key lost at a crash and a pause": {small, both(crashes, silences), false},
		"a key lost at a crash and a death": {small, both(crashes, dies), false},
		"a key lost before it was copied":   {small, earlier(95, ""), true},
		"a key lost after it was copied":    {small, earlier(95, replicatedPowerOffName), false},
		"a key that was never copied again": {small, earlier(50, ""), false},
	} {
		require.Equal(t, row.want, explained(row.report, "a", row.events), name)
	}
}
