// Package test runs the built yr binary and real Python programs. Each test
// starts its own cluster and fails if that leaves a process, a socket or shared
// memory behind.
package test

import (
	"flag"
	"testing"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // the tests mostly wait; the command line overrides this
	m.Run()
}
