// This file recognizes the violations that are faults of test/known-faults.txt. The folder known has a program for each.

package mixed

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/mixed/tree"
)

// A knownFault recognizes a fault by its symptom and by what the program needs to cause it. It never affects what is drawn.
type knownFault struct {
	name    string
	matches func(f failure) bool
	// needsShortage says that the fault is one of too little room, so the program must pass on an ample cluster.
	needsShortage bool
}

// A failure is a program with its violation.
type failure struct {
	tree.Program
	tree.Violation
	faults []event
}

// A large program can match several rows. The first counts.
var knownFaults = []knownFault{
	{name: "small-results-fill-daemon", matches: func(f failure) bool {
		return f.Symptom == tree.Growth && f.hasWork(func(w *tree.Work, _ []*tree.Work) bool {
			return w.MoreCopies >= 100 && min(w.Input, w.Output) <= 64*tree.KB
		})
	}},
	{name: "instance-forgets-restarts", matches: func(f failure) bool {
		w := f.step().Start
		return f.Code == instanceEnded && len(f.faults) > 0 && w != nil && w.Kind == tree.Instance && w.Retries > 0 &&
			(w.Via == tree.Object || w.Input > 60*tree.KB)
	}},
	{name: "busy-process-loses-session", matches: func(f failure) bool {
		step, inside := f.At(f.Path)
		return len(f.faults) > 0 && slices.ContainsFunc(append(inside, step.Start), isBusy)
	}},

	{name: "full-memory-repeats-task", matches: func(f failure) bool {
		// If the task's work is in a step, its attempts add nothing to the journal.
		repeatsStep := f.Symptom == tree.Hang && f.hasWork(func(w *tree.Work, _ []*tree.Work) bool {
			return w.Kind == tree.Task && (w.PauseMS > 0 || len(w.Steps) > 0)
		})
		return f.Fills() && (repeatsStep || f.Symptom == tree.Repeat && f.step().Start.Kind == tree.Task)
	}},
	{name: "full-node-cannot-read", matches: func(f failure) bool {
		return f.Fills() && f.isRefusal() && f.Operation == "read" && f.step().Hold != nil
	}},
	{name: "full-node-gets-calls", matches: func(f failure) bool {
		return f.Fills() && f.isRefusal() && f.Operation == "work" && f.Cluster.Nodes() > 1
	}},
	{name: "full-node-stalls-flush", matches: func(f failure) bool {
		return f.Fills() && f.Operation == "stream" && f.Code == timedOut
	}},

	{name: "jobs-keep-reservations", needsShortage: true, matches: func(f failure) bool {
		return f.isStarved() && f.hasWork(func(_ *tree.Work, inside []*tree.Work) bool { return hasKind(inside, tree.Job) })
	}},
	{name: "nested-calls-beside-busy-worker", needsShortage: true, matches: func(f failure) bool {
		return f.isStarved() && f.hasNested(tree.Call, tree.Instance) &&
			f.hasWork(func(w *tree.Work, _ []*tree.Work) bool { return w.Stays != tree.Returns && w.Kind != tree.Driver })
	}},
	{name: "calls-await-tasks", needsShortage: true, matches: func(f failure) bool {
		return f.isStarved() && f.hasNested(tree.Task, tree.Actor, tree.Service)
	}},

	{name: "refusal-spends-retry", needsShortage: true, matches: func(f failure) bool {
		w := f.step().Start
		return f.Symptom == tree.Repeat && f.Cluster.Store != tree.Ample && (w.Kind == tree.Task || w.Retries > 0)
	}},
	{name: "full-memory-repeats-actor-call", needsShortage: true, matches: func(f failure) bool {
		step, inside := f.At(f.Path)
		return f.Symptom == tree.Repeat && f.Cluster.Store != tree.Ample && step.Start.Kind == tree.Actor && hasKind(inside, tree.Task)
	}},
	{name: "stream-refuses-before-spilling", needsShortage: true, matches: func(f failure) bool {
		return f.isRefusal() && f.Operation == "stream"
	}},
	{name: "busy-process-blocks-spilling", needsShortage: true, matches: func(f failure) bool {
		return f.isRefusal() && f.hasWork(func(w *tree.Work, _ []*tree.Work) bool {
			return isBusy(w) && len(w.Steps) > 0
		})
	}},
	{name: "idle-objects-shrink-share", needsShortage: true, matches: func(f failure) bool {
		var shareMB float64
		_, share, _ := strings.Cut(f.Text, "has a share of ")
		_, err := fmt.Sscanf(share, "%fMiB", &shareMB)
		return f.isRefusal() && err == nil && shareMB*tree.MB < float64(tree.Expect(f.Program).Node.Store/2)
	}},
	{name: "work-in-turn-fails-together", needsShortage: true, matches: func(f failure) bool {
		return f.isRefusal() && f.hasWork(func(w *tree.Work, _ []*tree.Work) bool { return w.MoreCopies > 0 })
	}},
}

// recognize returns the known fault that a failure matches, if any.
func recognize(f failure) (knownFault, bool) {
	at := slices.IndexFunc(knownFaults, func(k knownFault) bool { return k.matches(f) })
	if at < 0 {
		return knownFault{}, false
	}
	return knownFaults[at], true
}

func (f failure) step() tree.Step {
	step, _ := f.At(f.Path)
	return step
}

func (f failure) isRefusal() bool { return f.Symptom == tree.Error && f.IsRefusal() }

// isStarved reports whether work has found no worker: it hangs, or its wait has a limit.
func (f failure) isStarved() bool {
	isShort := f.Cluster.CPU != tree.Ample || f.Cluster.Memory != tree.Ample
	return isShort && (f.Symptom == tree.Hang || f.Symptom == tree.Error && strings.Contains(f.Text, "Not Enough"))
}

func (f failure) hasWork(matches func(w *tree.Work, inside []*tree.Work) bool) bool {
	for s, inside := range f.All() {
		if s.Start != nil && matches(s.Start, inside) {
			return true
		}
	}
	return false
}

// hasNested reports whether a worker starts work of one of these kinds.
func (f failure) hasNested(kinds ...tree.Kind) bool {
	return f.hasWork(func(w *tree.Work, inside []*tree.Work) bool {
		return slices.Contains(kinds, w.Kind) && hasKind(inside, tree.Call, tree.Instance, tree.Task, tree.Actor, tree.Service)
	})
}

func isBusy(w *tree.Work) bool {
	return w != nil && (w.Stays == tree.Computing || w.Stays == tree.Paused)
}

func hasKind(works []*tree.Work, kinds ...tree.Kind) bool {
	return slices.ContainsFunc(works, func(w *tree.Work) bool { return slices.Contains(kinds, w.Kind) })
}

func readTree(t *testing.T, path string) (p tree.Program) {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	require.NoError(t, decoder.Decode(&p), path)
	return p
}

func TestNoKnownFaultHidesAWrongResultOrABrokenDaemonInARunWithoutFaults(t *testing.T) {
	for _, fault := range knownFaults {
		p := readTree(t, filepath.Join("known", fault.name+".json"))
		for _, symptom := range []tree.Symptom{tree.Wrong, tree.Broken} {
			_, isKnown := recognize(failure{Program: p, Violation: tree.Violation{Symptom: symptom}})
			require.False(t, isKnown, "%s in the program of %s", symptom, fault.name)
		}
	}
}
