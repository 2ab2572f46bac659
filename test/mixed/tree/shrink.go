// This file shrinks a failing program with rapid.

package tree

import (
	"encoding/json"
	"flag"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// Draw returns the program of a seed, which must not be 0.
func Draw(seed uint64) Program { return Programs.Example(int(seed)) } //nolint:gosec // any 64 bits are a seed

// Shrink returns the simplest program that still fails, as far as it gets in the time. The program of the seed must fail.
// It sets rapid's flags, so no other property test may run beside it.
func Shrink(t testing.TB, seed uint64, limit time.Duration, fails func(Program) bool) Program {
	for name, value := range map[string]string{
		"rapid.seed": strconv.FormatUint(seed, 10), "rapid.checks": "5", "rapid.nofailfile": "true", "rapid.shrinktime": limit.String(),
	} {
		defer flag.Set(name, flag.Lookup(name).Value.String()) //nolint:errcheck // it had that value
		if err := flag.Set(name, value); err != nil {
			t.Fatal(err)
		}
	}
	best, deadline, passed := Draw(seed), time.Now().Add(limit), map[string]bool{}
	rapid.Check(expectedFailure{t}, func(t *rapid.T) {
		// Most of rapid's attempts change a program into an unrelated one. A run takes seconds, so those get none.
		p := Programs.Draw(t, "program")
		text := p.String()
		if text != best.String() {
			if passed[text] || time.Now().After(deadline) || !isPartOf(generic(p), generic(best)) {
				return
			}
			if passed[text] = !fails(p); passed[text] {
				return
			}
		}
		best = p
		t.FailNow()
	})
	return best
}

// expectedFailure keeps rapid's report from failing the test.
type expectedFailure struct{ testing.TB }

func (expectedFailure) Errorf(string, ...any) {}
func (expectedFailure) Logf(string, ...any)   {}
func (expectedFailure) Failed() bool          { return false }

func generic(p Program) (value any) {
	_ = json.Unmarshal([]byte(p.String()), &value)
	return value
}

// isPartOf reports whether a JSON value is another one with fewer fields, fewer elements or smaller numbers.
func isPartOf(part, whole any) bool {
	switch part := part.(type) {
	case float64:
		number, _ := whole.(float64)
		return part <= number
	case map[string]any:
		fields, isObject := whole.(map[string]any)
		for name, value := range part {
			if !isPartOf(value, fields[name]) {
				return false
			}
		}
		return isObject
	case []any:
		elements, _ := whole.([]any)
		for _, element := range elements {
			if len(part) > 0 && isPartOf(part[0], element) {
				part = part[1:]
			}
		}
		return len(part) == 0
	}
	return part == nil || part == whole
}
