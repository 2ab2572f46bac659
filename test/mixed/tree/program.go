// Package tree draws programs in which work starts and awaits other work, computes what they must do, and compares
// that with the journal of a real run. It does no I/O. ../programs/tree.py runs the programs, and DESIGN.md explains them.
package tree

import (
	"encoding/json"
	"fmt"
	"iter"
	"regexp"
	"strconv"
	"strings"
)

// Sizes are in bytes.
const (
	KB = 1 << 10
	MB = 1 << 20
)

// A Program is a driver with its cluster. In all its types the zero value is the simplest choice, which shrinking needs.
type Program struct {
	Cluster Cluster `json:"cluster,omitzero"`
	Tenant  string  `json:"tenant,omitempty"` // empty: the administrator
	Steps   []Step  `json:"steps"`
}

// A Cluster says how much room a program gets. Expect turns that into the size of a node.
type Cluster struct {
	MoreNodes    int  `json:"more_nodes,omitempty"` // besides the first
	ThreeMasters bool `json:"three_masters,omitempty"`
	Home         int  `json:"home,omitempty"` // the index of the driver's node
	CPU          Room `json:"cpu,omitempty"`
	Memory       Room `json:"memory,omitempty"` // which workers reserve
	Store        Room `json:"store,omitempty"`  // shared memory
	SpillsKeys   bool `json:"spills_keys,omitempty"`
}

// Room is how much of a resource each node has.
type Room int

// The rooms, from most to least.
const (
	Ample  Room = iota // enough for all work at once
	Triple             // three times what the work needs in turn
	Barely             // what the work needs in turn
)

// A Step does one thing, so it has one field. The steps of a driver or of work run in order.
type Step struct {
	Start *Work  `json:"start,omitempty"`
	Hold  *Data  `json:"hold,omitempty"`
	Lock  bool   `json:"lock,omitempty"` // increments a counter under the program's lock, without an atomic operation
	Fault *Fault `json:"fault,omitempty"`
}

// A Kind is a way to run code.
type Kind string

// The kinds of work.
const (
	Call     Kind = ""
	Instance Kind = "instance" // the copies are methods of one instance
	Task     Kind = "task"
	Actor    Kind = "actor" // each copy calls another actor
	Service  Kind = "service"
	Job      Kind = "job"
	Thread   Kind = "thread"
	Driver   Kind = "driver" // another program, which only the first driver starts
)

// Work is started in one or more copies at once, and then awaited. A copy reads its input, pauses, runs its steps,
// sends its elements, and returns a value that depends on its input and on the results of its steps.
type Work struct {
	Kind       Kind   `json:"kind,omitempty"`
	MoreCopies int    `json:"more_copies,omitempty"`
	MoreStages int    `json:"more_stages,omitempty"` // each copy is a chain of calls, which pass references
	Tenant     string `json:"tenant,omitempty"`      // of a Driver; empty: the administrator
	Node       int    `json:"node,omitempty"`        // 1 + the index of the preferred node; 0: any
	CPU        int    `json:"cpu,omitempty"`         // millicores; 0: the kind's default
	Memory     int    `json:"memory,omitempty"`      // MB; 0: the kind's default

	Input  int  `json:"input,omitempty"` // bytes; 0 is a small value. An instance's constructor gets one too
	Via    Via  `json:"via,omitempty"`
	Output int  `json:"output,omitempty"`
	Views  bool `json:"views,omitempty"` // values are views of shared memory instead of copies

	PauseMS  int  `json:"pause_ms,omitempty"`
	Computes bool `json:"computes,omitempty"` // it keeps Python's lock while it pauses

	Elements    int `json:"elements,omitempty"` // which each copy sends to a stream of its starter
	ElementSize int `json:"element_size,omitempty"`

	Failures int  `json:"failures,omitempty"` // so many attempts of the first copy fail after their steps
	Exits    bool `json:"exits,omitempty"`    // a failure ends the process instead of raising
	Retries  int  `json:"retries,omitempty"`  // retries of a call or a task, or restarts of an instance

	Cancelled bool `json:"cancelled,omitempty"` // it never returns, and its starter cancels it after PauseMS
	Stays     Stay `json:"stays,omitempty"`

	Steps []Step `json:"steps,omitempty"`
}

// Via is how an input travels.
type Via string

// The ways of an input.
const (
	Argument Via = ""
	Object   Via = "object"
	Key      Via = "key"
)

// A Stay is what work does after its steps, until its starter has done all its later steps. It keeps its data meanwhile.
type Stay string

// The stays.
const (
	Returns   Stay = ""
	Sleeping  Stay = "sleeping"
	Computing Stay = "computing" // without releasing Python's lock
	Paused    Stay = "paused"    // by SIGSTOP
)

// Data is stored, kept during the later steps of the same work, and then read, one value at a time.
type Data struct {
	Form       Form `json:"form,omitempty"`
	MoreValues int  `json:"more_values,omitempty"`
	Size       int  `json:"size,omitempty"`
	Fills      bool `json:"fills,omitempty"` // it stores values until the node refuses one, and reads none
}

// A Form is how data is stored.
type Form string

// The forms of data.
const (
	Objects    Form = ""
	Views      Form = "views" // objects that their owner has mapped, and which therefore cannot be spilled
	Keys       Form = "keys"
	Cache      Form = "cache"
	Replicated Form = "replicated"
	Durable    Form = "durable"
)

// A Fault asks the test for one of the mixed test's faults. A run without faults skips the step.
type Fault struct {
	Name    string `json:"name"`
	Seed    uint64 `json:"seed,omitempty"`    // chooses its nodes and its length
	Awaited bool   `json:"awaited,omitempty"` // the next step begins when the cluster is whole again
}

// Nodes returns the number of nodes.
func (c Cluster) Nodes() int { return 1 + c.MoreNodes }

func (w *Work) copies() int { return 1 + w.MoreCopies }

func (w *Work) stages() int { return 1 + w.MoreStages }

// String returns the program as the JSON that tree.py reads, with a line for each step.
func (p Program) String() string {
	text, _ := json.Marshal(p)
	var out strings.Builder
	depth := 0
	for i, c := range text {
		switch c {
		case '[':
			depth++
		case ']':
			depth--
		}
		out.WriteByte(c)
		if beginsStep := (c == '[' || c == ',') && text[i+1] == '{'; beginsStep {
			out.WriteString("\n" + strings.Repeat("  ", depth))
		}
	}
	return out.String()
}

// Clone returns a copy that shares nothing with the program.
func (p Program) Clone() (clone Program) {
	_ = json.Unmarshal([]byte(p.String()), &clone)
	return clone
}

// All yields every step at any depth, with the work that it is inside of, the outermost first.
func (p Program) All() iter.Seq2[Step, []*Work] {
	return func(yield func(Step, []*Work) bool) { walk(p.Steps, nil, yield) }
}

func walk(steps []Step, inside []*Work, yield func(Step, []*Work) bool) bool {
	for _, s := range steps {
		if !yield(s, inside) {
			return false
		}
		if s.Start != nil && !walk(s.Start.Steps, append(inside[:len(inside):len(inside)], s.Start), yield) {
			return false
		}
	}
	return true
}

// Has reports whether any step matches.
func (p Program) Has(matches func(Step) bool) bool {
	for s := range p.All() {
		if matches(s) {
			return true
		}
	}
	return false
}

// Fills reports whether a step fills a node, so that not all of the program fits.
func (p Program) Fills() bool {
	return p.Has(func(s Step) bool { return s.Hold != nil && s.Hold.Fills })
}

// HasFaults reports whether a step asks for a fault.
func (p Program) HasFaults() bool { return p.Has(func(s Step) bool { return s.Fault != nil }) }

// A Path names a place in a run. "/2.5.0#1/3" is step 3 in attempt 1 of stage 0 of copy 5 of the driver's step 2.
type Path string

var attemptOfPath = regexp.MustCompile(`#\d+`)

// planned returns the path without its attempts, as the interpreter knows it.
func (p Path) planned() Path { return Path(attemptOfPath.ReplaceAllString(string(p), "")) }

func (p Path) step(index int) Path { return Path(fmt.Sprint(p, "/", index)) }

func (p Path) copy(number, stage int) Path { return Path(fmt.Sprint(p, ".", number, ".", stage)) }

// At returns the step of a path, and the work that it is inside of.
func (p Program) At(path Path) (s Step, inside []*Work) {
	steps := p.Steps
	for _, part := range strings.Split(string(path), "/")[1:] {
		if s.Start != nil {
			steps, inside = s.Start.Steps, append(inside, s.Start)
		}
		index, _, _ := strings.Cut(part, ".")
		at, _ := strconv.Atoi(index)
		s = steps[at]
	}
	return s, inside
}
