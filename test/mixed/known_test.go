// This file recognizes the violations that are faults of test/known-faults.txt. The folder known has a program for each.

package mixed

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/mixed/tree"
)

// A knownFault recognizes a fault by its symptom and by what the program needs to cause it. It never affects what is drawn.
type knownFault struct {
	name    string
	matches func(f failure) bool
}

// A failure is a program with its violation.
type failure struct {
	tree.Program
	tree.Violation
	faults []event
}

// A large program can match several rows. The first counts.
var knownFaults = []knownFault{
	{"restart-ends-busy-instance", func(f failure) bool {
		step, _ := f.At(f.Path)
		isBusy := step.Start != nil && (step.Start.Stays == tree.Computing || step.Start.Stays == tree.Paused)
		hasCrashed := slices.ContainsFunc(f.faults, func(e event) bool { return e.effect == crashes })
		return f.Symptom == tree.Error && f.Code == instanceEnded && isBusy && step.Start.Kind == tree.Instance && hasCrashed
	}},
}

// recognize returns the name of the known fault that a failure matches, or nothing.
func recognize(f failure) string {
	for _, fault := range knownFaults {
		if fault.matches(f) {
			return fault.name
		}
	}
	return ""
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
			name := recognize(failure{Program: p, Violation: tree.Violation{Symptom: symptom}})
			require.Empty(t, name, "%s in the program of %s", symptom, fault.name)
		}
	}
}
