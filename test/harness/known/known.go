// Package known marks the Go tests that are expected to fail, because test/known-faults.txt lists their fault.
package known

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Fault runs assertions that state the right behavior, and that the named fault breaks. It ends the test: with a skip
// that the runner counts as an expected failure, or with a failure if all assertions hold.
// The set-up belongs outside of assertions, so that an error in it still fails the test.
func Fault(t testing.TB, name string, assertions func(t require.TestingT)) {
	t.Helper()
	var seen failures
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		assertions(&seen)
	}()
	<-ended
	if len(seen) == 0 {
		t.Fatalf("the known fault %s did not occur; if it is fixed, remove its line from test/known-faults.txt", name)
	}
	t.Log(strings.Join(seen, "\n"))
	t.Skip("known fault: " + name)
}

// failures collects the messages of failed assertions.
type failures []string

func (f *failures) Errorf(format string, args ...any) { *f = append(*f, fmt.Sprintf(format, args...)) }

func (*failures) FailNow() { runtime.Goexit() }
