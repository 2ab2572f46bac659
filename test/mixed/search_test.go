//go:build long

// This file runs many generated trees, sorts their failures, and shrinks the new ones.

package mixed

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/test/harness/known"
	"yr/test/harness/lab"
	"yr/test/harness/seeds"
	"yr/test/mixed/tree"
)

// programsOfSeed is how many programs a seed has. Their seeds are consecutive.
const programsOfSeed = 10_000

// A search runs the programs of one seed.
type search struct {
	t     *testing.T
	first uint64 // the seed of its first program

	mu         sync.Mutex
	begun      uint64              // programs
	withFaults int                 // of those, how many ran again under their faults
	known      map[string][]uint64 // the numbers of the programs that showed each known fault
	unknown    map[uint64]failure
}

func setting(t *testing.T, name string, usual int) uint16 {
	value, err := strconv.ParseUint(cmp.Or(os.Getenv(name), strconv.Itoa(usual)), 10, 16)
	require.NoError(t, err, name)
	return uint16(value)
}

func prepareTrees(t *testing.T) {
	if err := lab.Available(); err != nil {
		t.Skip(err)
	}
}

// inLanes calls next until it returns false, several times at once, because a run mostly waits.
func inLanes(t *testing.T, next func() bool) {
	var lanes sync.WaitGroup
	for range setting(t, "YR_TREE_LANES", 2*runtime.NumCPU()) {
		lanes.Go(func() {
			for next() {
			}
		})
	}
	lanes.Wait()
}

func TestTrees(t *testing.T) {
	prepareTrees(t)
	count, minutes := setting(t, "YR_TREES", 30), setting(t, "YR_TREE_MINUTES", 0)
	seed, began := seeds.One(t), time.Now()
	t.Logf("SEED=%d", seed)
	s := &search{t: t, first: seed * programsOfSeed, known: map[string][]uint64{}, unknown: map[uint64]failure{}}
	isOver := func() bool { return s.begun == uint64(count) }
	if minutes > 0 {
		isOver = func() bool { return s.begun == programsOfSeed || time.Since(began).Minutes() >= float64(minutes) }
	}
	inLanes(t, func() bool {
		s.mu.Lock()
		if isOver() {
			s.mu.Unlock()
			return false
		}
		number := s.begun
		s.begun++
		s.mu.Unlock()
		s.try(number)
		return true
	})
	s.summarize(time.Since(began))
	s.shrinkUnknown()
}

// failureOf runs a program without faults, and then with those that it asks for.
func failureOf(t *testing.T, name string, p tree.Program) (f *failure, hadFaults bool) {
	result := runTree(t, name, p, false)
	if hadFaults = result.violation == nil && p.HasFaults() && os.Getenv("YR_TREE_FAULTS") != "0"; hadFaults {
		result = runTree(t, name+"-faults", p, true)
	}
	if result.violation == nil {
		return nil, hadFaults
	}
	return &failure{p, *result.violation, result.faults}, hadFaults
}

func (s *search) try(number uint64) {
	name := fmt.Sprint("program=", number)
	f, hadFaults := failureOf(s.t, name, tree.Draw(s.first+number))
	var fault string
	if f != nil {
		fault = recognize(*f)
		s.t.Logf("program %d fails (%s): %v\n%v\nfaults: %v", number, cmp.Or(fault, "unknown"), f.Violation, f.Program, f.faults)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if hadFaults {
		s.withFaults++
	}
	if fault != "" {
		s.known[fault] = append(s.known[fault], number)
	} else if f != nil {
		s.unknown[number] = *f
	}
}

func (s *search) summarize(took time.Duration) {
	text := fmt.Sprintf("%d programs in %v (%.0f an hour), of which %d also ran under faults and %d failed for unknown reasons",
		s.begun, took.Round(time.Second), float64(s.begun)/took.Hours(), s.withFaults, len(s.unknown))
	for _, name := range slices.Sorted(maps.Keys(s.known)) {
		text += fmt.Sprintf("\n%-34s %3d times, first in program %d", name, len(s.known[name]), slices.Min(s.known[name]))
	}
	s.t.Log(text)
}

// shrinkUnknown fails the test for each unknown failure, and shrinks the shortest program of each class.
func (s *search) shrinkUnknown() {
	numbers := slices.SortedFunc(maps.Keys(s.unknown), func(a, b uint64) int {
		return len(s.unknown[a].Program.String()) - len(s.unknown[b].Program.String())
	})
	left, shrunk := time.Duration(setting(s.t, "YR_SHRINK_MINUTES", 10))*time.Minute, map[string]bool{}
	for _, number := range numbers {
		f, began := s.unknown[number], time.Now()
		if !shrunk[f.Class()] && left > 0 {
			shrunk[f.Class()], f = true, shrink(s.t, s.first+number, f, left, "")
			left -= time.Since(began)
		}
		s.t.Errorf("program %d: %v\n%v\nfaults: %v\nto run it again, save it and type: make soak-trees PROGRAM=FILE",
			number, f.Violation, f.Program, f.faults)
	}
}

// shrink returns the simplest failure of the same class that is recognized as the same fault, or as none.
func shrink(t *testing.T, seed uint64, f failure, limit time.Duration, fault string) failure {
	tree.Shrink(t, seed, limit, func(p tree.Program) bool {
		result := runTree(t, fmt.Sprint("shrink-", seed), p, len(f.faults) > 0)
		if result.violation == nil || result.violation.Class() != f.Class() {
			return false
		}
		smaller := failure{p, *result.violation, result.faults}
		if recognize(smaller) != fault {
			return false
		}
		f = smaller
		return true
	})
	return f
}

func TestOneTree(t *testing.T) {
	if os.Getenv("YR_TREE") == "" {
		return
	}
	prepareTrees(t)
	if f, _ := failureOf(t, "program", readTree(t, os.Getenv("YR_TREE"))); f != nil {
		t.Errorf("%v\nfaults: %v", f.Violation, f.faults)
	}
}

func TestTreesOfFixedFaults(t *testing.T) {
	prepareTrees(t)
	files, err := filepath.Glob("fixed/*.json")
	require.NoError(t, err)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".json"), func(t *testing.T) {
			t.Parallel()
			if f, _ := failureOf(t, "program", readTree(t, file)); f != nil {
				t.Errorf("%v\nfaults: %v", f.Violation, f.faults)
			}
		})
	}
}

// The programs are expected to fail. Some faults depend on timing, so each program has several runs to show its fault.
func TestTreesOfKnownFaults(t *testing.T) {
	const runs = 4
	prepareTrees(t)
	for _, fault := range knownFaults {
		t.Run(fault.name, func(t *testing.T) {
			t.Parallel()
			p := readTree(t, filepath.Join("known", fault.name+".json"))
			var f *failure
			for run := 0; run < runs && f == nil; run++ {
				f, _ = failureOf(t, "program", p)
			}
			known.Fault(t, fault.name, func(expected require.TestingT) {
				if f != nil {
					assert.True(t, fault.matches(*f), "the program fails in another way")
					expected.Errorf("%v", f.Violation)
				}
			})
		})
	}
}
