// This file compares the journal of a real run with what the interpreter expects.

package tree

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// An Entry is a line of the journal, to which all processes of a run append.
type Entry struct {
	Event string // "started", "ended", "error", "exits", "locked", "fault" or "done"
	Path  Path

	Outcome string // of "ended"

	// These describe an "error".
	Operation    string // "work", "write", "read", "stream", "lock" or "session"
	Code         int    // 0 if the exception has none
	Text         string
	Began, Ended float64 // of the operation, in seconds since 1970

	// Exited is the time of "exits". The Checker copies it to the later errors of that step.
	Exited float64

	Count, Fence int // of "locked": the counter after its increment, and the lock's fencing number
}

// A Symptom is a kind of violation.
type Symptom string

// The symptoms.
const (
	Hang   Symptom = "hang"
	Error  Symptom = "error"
	Wrong  Symptom = "wrong result"
	Repeat Symptom = "repeated effect"
	Growth Symptom = "growth of a daemon"
	Broken Symptom = "broken daemon" // It has ended, or its own check has failed.
)

// A Violation is the first thing in a run that the product must not do.
type Violation struct {
	Symptom Symptom
	Entry   // the line of the journal that shows it, if any. Its Text says what happened
}

func (v Violation) String() string {
	return fmt.Sprintf("%s at %q: %s", v.Class(), v.Path, strings.TrimSpace(v.Text))
}

// Class is what a shrunk program must still show.
func (v Violation) Class() string {
	if v.Symptom == Error {
		return fmt.Sprintf("error %d of a %s", v.Code, v.Operation)
	}
	return string(v.Symptom)
}

const (
	storeIsFull = 4202
	wrongResult = "WRONG RESULT" // labels.py
)

var refusal = regexp.MustCompile(`code:? 4202|shared memory`)

// IsRefusal reports whether an error says that shared memory is full. That may be inside the error of other work.
func (e Entry) IsRefusal() bool { return e.Code == storeIsFull || refusal.MatchString(e.Text) }

// A Checker reads the journal of one run.
type Checker struct {
	Expectation
	// Excuses reports whether a fault of the test explains an error.
	Excuses func(Entry) bool
	// Disrupted is set once the test has begun a fault after which work with retries may run again.
	Disrupted bool

	excused   bool // An error was allowed, so some work may not have run, and some results are unknown.
	abandoned []Path
	starts    map[Path]int
	ended     map[Path]bool
	exited    map[Path]float64 // by step
	lastLock  map[string]Entry // by tenant
}

// NewChecker returns a Checker that excuses no error.
func NewChecker(e Expectation) *Checker {
	return &Checker{
		Expectation: e, Excuses: func(Entry) bool { return false },
		starts: map[Path]int{}, ended: map[Path]bool{}, exited: map[Path]float64{}, lastLock: map[string]Entry{},
	}
}

// Check takes the next entry, and returns nil unless it shows a violation.
func (c *Checker) Check(e Entry) *Violation {
	switch e.Event {
	case "started":
		return c.started(e)
	case "ended":
		return c.checkOutcome(e)
	case "exits":
		c.exited[stepOf(e.Path)] = e.Exited
	case "error":
		e.Exited = c.exited[stepOf(e.Path)]
		return c.checkError(e)
	case "locked":
		return c.locked(e)
	case "done":
		return c.done()
	}
	return nil
}

func violation(s Symptom, e Entry, format string, args ...any) *Violation {
	e.Text = fmt.Sprintf(format, args...)
	return &Violation{s, e}
}

func (c *Checker) started(e Entry) *Violation {
	c.starts[e.Path]++
	plan := c.copies[e.Path.planned()]
	w := plan.work
	// Tasks have ten attempts for crashes, and a lost result of a call with retries is computed again.
	// A task's call of an actor has a key, and is sent again until its state is saved.
	_, inside := c.program.At(e.Path)
	hasKey := w.Kind == Actor && slices.ContainsFunc(inside, func(w *Work) bool { return w.Kind == Task })
	mayRepeat := c.Disrupted && (w.Retries > 0 || w.Kind == Task || hasKey)
	if c.starts[e.Path] > plan.mostStarts && !mayRepeat {
		return violation(Repeat, e, "it has started %d times, and may start %d times", c.starts[e.Path], plan.mostStarts)
	}
	return nil
}

func (c *Checker) checkOutcome(e Entry) *Violation {
	plan := c.copies[e.Path.planned()]
	c.ended[e.Path.planned()] = true
	// An attempt that a fault has interrupted counts among the planned failures, or uses up their retries.
	attemptsDiffer := (c.Disrupted || c.mayRefuse(e.Path)) && plan.work.Failures > 0
	switch {
	case e.Outcome == unknown && c.excused:
		c.abandoned = append(c.abandoned, e.Path)
	case attemptsDiffer:
		return nil
	case e.Outcome != plan.outcome:
		return violation(Wrong, e, "its outcome is %s, and must be %s", e.Outcome, plan.outcome)
	case c.starts[e.Path] < plan.leastStarts && !c.Disrupted:
		return violation(Wrong, e, "it has started %d times, and must start %d times", c.starts[e.Path], plan.leastStarts)
	}
	return nil
}

var copyOfPath = regexp.MustCompile(`(\.\d+\.\d+)$`)

func stepOf(p Path) Path { return Path(copyOfPath.ReplaceAllString(string(p), "")) }

func (c *Checker) mayRefuse(p Path) bool { return c.refusable[stepOf(p.planned())] }

func (c *Checker) checkError(e Entry) *Violation {
	if strings.Contains(e.Text, wrongResult) {
		return &Violation{Wrong, e}
	}
	if e.IsRefusal() && c.mayBeRefused(e) || c.Excuses(e) || c.isAbandoned(e.Path) {
		c.excused = true
		return nil
	}
	return &Violation{Error, e}
}

// isAbandoned reports whether a path is inside of work whose starter has stopped waiting because of an allowed error.
// Its inputs and its stream may be gone.
func (c *Checker) isAbandoned(path Path) bool {
	return slices.ContainsFunc(c.abandoned, func(work Path) bool { return path == work || strings.HasPrefix(string(path), string(work)+"#") })
}

// mayBeRefused reports whether an operation may find no room. A node that has accepted data must be able to read it.
func (c *Checker) mayBeRefused(e Entry) bool {
	if s, _ := c.program.At(e.Path); e.Operation == "read" && s.Hold != nil {
		return false
	}
	return c.mayRefuse(e.Path)
}

func (c *Checker) locked(e Entry) *Violation {
	tenant := c.program.Tenant
	if _, inside := c.program.At(e.Path); len(inside) > 0 && inside[0].Kind == Driver {
		tenant = inside[0].Tenant
	}
	last := c.lastLock[tenant]
	c.lastLock[tenant] = e
	// A holder that was interrupted may have counted without an entry.
	mayHaveGap := c.excused || c.Disrupted
	if e.Fence <= last.Fence || e.Count <= last.Count || e.Count > last.Count+1 && !mayHaveGap {
		return violation(Wrong, e, "a holder of the lock has count %d and fence %d, after one with %d and %d",
			e.Count, e.Fence, last.Count, last.Fence)
	}
	return nil
}

func (c *Checker) done() *Violation {
	if c.excused || c.Disrupted {
		return nil
	}
	for _, path := range slices.Sorted(maps.Keys(c.copies)) {
		if !c.ended[path] && c.copies[path].outcome != "" && c.isReached(path) {
			return violation(Wrong, Entry{Path: path}, "the program has ended without this work")
		}
	}
	return nil
}

// isReached reports whether all work around a path is planned to start.
func (c *Checker) isReached(path Path) bool {
	parent := path[:strings.LastIndexByte(string(path), '/')]
	return parent == "" || c.copies[parent].leastStarts > 0 && c.isReached(parent)
}

// Unfinished describes the work that has started and not ended, for the report of a hang.
func (c *Checker) Unfinished() string {
	counts := map[string]int{}
	for path := range c.starts {
		if plan := c.copies[path.planned()]; !c.ended[path.planned()] && plan.outcome != "" {
			counts[regexp.MustCompile(`\.[\d.#]+`).ReplaceAllString(string(path), "")]++
		}
	}
	var steps []string
	for _, step := range slices.Sorted(maps.Keys(counts)) {
		steps = append(steps, strconv.Itoa(counts[step])+" of step "+step)
	}
	return "started and not ended: " + strings.Join(steps, ", ")
}
