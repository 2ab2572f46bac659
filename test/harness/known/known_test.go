package known

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// endOf returns how Fault ends a test with these assertions.
func endOf(t *testing.T, assertions func(require.TestingT)) string {
	test := &recordedTest{TB: t, end: make(chan string)}
	go Fault(test, "example", assertions) //nolint:govet // Its Fatalf is that of recordedTest.
	return <-test.end
}

type recordedTest struct {
	testing.TB
	end chan string
}

func (r *recordedTest) Fatalf(format string, args ...any) {
	r.end <- "failed: " + fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func (r *recordedTest) Skip(args ...any) {
	r.end <- "skipped: " + fmt.Sprint(args...)
	runtime.Goexit()
}

func TestAFaultThatOccursIsAnExpectedFailure(t *testing.T) {
	end := endOf(t, func(t require.TestingT) {
		require.Equal(t, 1, 2)
		panic("a failed requirement must end the assertions")
	})
	require.Equal(t, "skipped: known fault: example", end)
}

func TestAFaultThatNoLongerOccursFailsItsTest(t *testing.T) {
	end := endOf(t, func(t require.TestingT) { require.Equal(t, 1, 1) })
	require.Contains(t, end, "failed: the known fault example did not occur")
}
