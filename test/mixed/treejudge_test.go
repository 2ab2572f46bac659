// This file decides whether a fault explains an error of a generated tree. It does no I/O.

package mixed

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"yr/test/mixed/tree"
)

// harmlessFaults neither repeat work nor fail it.
var harmlessFaults = []string{"pause", "starve", "drain"}

const (
	instanceEnded   = 1007
	jobEnded        = 1017
	workerLost      = 3001
	connectionLost  = 3002
	commandTimedOut = 4005
	timedOut        = 9010
)

// excuses reports whether a fault explains an error. The work of a tree may run on any node, so any fault of its time counts.
func excuses(faults []event, p tree.Program, e tree.Entry) bool {
	step, inside := p.At(e.Path)
	// The daemon is the driver of what these kinds start, so its crash ends that work.
	lostDriver := e.Code == jobEnded && hasKind(inside, tree.Task, tree.Actor, tree.Service)
	return slices.ContainsFunc(faults, func(fault event) bool {
		explains := fault.explainsInTree(step, e) || lostDriver && fault.effect >= crashes
		return explains && fault.overlaps(instant(e.Began), instant(e.Ended))
	})
}

func (fault event) explainsInTree(step tree.Step, e tree.Entry) bool {
	work := step.Start
	if e.Operation != "work" || work == nil {
		work = &tree.Work{}
	}
	isStored := step.Hold != nil && step.Hold.Form == tree.Durable
	isRequest := e.Operation != "work" || work.Via == tree.Key || work.Elements > 0 ||
		work.Kind != tree.Call && work.Kind != tree.Instance
	// The error of a job, a task, an actor or a service has the cause in its text.
	has := func(codes ...int) bool {
		return slices.ContainsFunc(codesOf(e), func(code int) bool { return slices.Contains(codes, code) })
	}
	switch {
	case fault.effect < silences:
		return false
	case fault.effect >= stops: // Programs end, and data in memory is lost.
		return !isStored || has(slices.Concat(retryable, allowedAtHome)...)
	case fault.effect == silences:
		isReplaced := work.Kind == tree.Actor || work.Kind == tree.Service
		lockExpired := step.Lock && strings.Contains(e.Text, "it was not renewed in time")
		return isRequest && has(append(retryable, connectionLost)...) || isReplaced && has(instanceEnded, workerLost) ||
			work.Kind == tree.Job && has(commandTimedOut) || lockExpired
	}
	// A worker that is lost during the restart may spend a retry of a call that it had not begun (docs/faults.md).
	// An instance is then lost, unless it is detached. Its calls fail when the recovery ends, which may be after the fault.
	exitIsWithin := fault.began <= instant(e.Exited) && instant(e.Exited) <= fault.ended
	exitedMeanwhile := work.Exits && (work.Kind == tree.Call || instant(e.Ended) <= fault.ended || exitIsWithin)
	return has(slices.Concat(retryable, lostStream, []int{connectionLost, 4002, 9000})...) ||
		exitedMeanwhile && has(instanceEnded, workerLost)
}

var codeInText = regexp.MustCompile(`(?:code:?|\([A-Z_]+,) (\d+)`)

// lostWithoutCode matches the errors of a command without its node, and of a thread whose worker is ending.
var lostWithoutCode = regexp.MustCompile(`connection refused|connection reset|after interpreter shutdown`)

// codesOf returns the code of an error, and those in its text.
func codesOf(e tree.Entry) []int {
	codes := []int{e.Code}
	for _, match := range codeInText.FindAllStringSubmatch(e.Text, -1) {
		code, _ := strconv.Atoi(match[1])
		codes = append(codes, code)
	}
	if lostWithoutCode.MatchString(e.Text) {
		codes = append(codes, connectionLost)
	}
	return codes
}

// withCode gives the error of a process the last code that it has printed.
func withCode(e tree.Entry) tree.Entry {
	codes := codesOf(e)
	e.Code = codes[len(codes)-1]
	return e
}

func TestAFaultExplainsOnlyItsOwnErrorsOfATree(t *testing.T) {
	call, durable := tree.Step{Start: &tree.Work{}}, tree.Step{Hold: &tree.Data{Form: tree.Durable}}
	instance := tree.Step{Start: &tree.Work{Kind: tree.Instance, Exits: true, Retries: 1}}
	failed := func(operation string, code int, at float64) tree.Entry {
		return tree.Entry{Path: "/0", Operation: operation, Code: code, Began: at - 1, Ended: at}
	}
	lostAfterExit := func(at float64) tree.Entry {
		e := failed("work", instanceEnded, 103)
		e.Began, e.Exited = 98, at
		return e
	}
	lock, expired := tree.Step{Lock: true}, failed("lock", 0, 101)
	expired.Text = "the lock 'lock' was lost: it was not renewed in time"
	for name, row := range map[string]struct {
		effect    effect
		step      tree.Step
		error     tree.Entry
		explained bool
	}{
		"a short pause":                        {delays, call, failed("work", connectionLost, 101), false},
		"an unknown outcome after a crash":     {crashes, call, failed("work", connectionLost, 101), true},
		"the same long after it":               {crashes, call, failed("work", connectionLost, 200), false},
		"a lost worker after a crash":          {crashes, call, failed("work", workerLost, 101), false},
		"a full store after a crash":           {crashes, call, failed("work", 4202, 101), false},
		"an instance that exits in a crash":    {crashes, instance, failed("work", instanceEnded, 101), true},
		"an instance that exits after it":      {crashes, instance, failed("work", instanceEnded, 103), false},
		"its calls fail after the crash":       {crashes, instance, lostAfterExit(101), true},
		"the same, but it has exited before":   {crashes, instance, lostAfterExit(99), false},
		"the same, but it has exited later":    {crashes, instance, lostAfterExit(102.5), false},
		"a call in an outage":                  {silences, call, failed("work", 421002, 101), false},
		"a key in an outage":                   {silences, durable, failed("read", 421002, 101), true},
		"a lock that expires in an outage":     {silences, lock, expired, true},
		"a lock that expires in a crash":       {crashes, lock, expired, false},
		"a call after a power failure":         {dies, call, failed("work", workerLost, 101), true},
		"a missing durable key after the same": {dies, durable, failed("read", 4005, 101), false},
	} {
		faults := []event{{effect: row.effect, began: 100, ended: 102}}
		assert.Equal(t, row.explained, excuses(faults, tree.Program{Steps: []tree.Step{row.step}}, row.error), name)
	}
}
