package workers_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/internal/ownertest"
	"yr/pkg/wire/wirepb"
)

func TestAWorkerHasItsPIDBeforeTheLauncherReportsIt(t *testing.T) {
	n := ownertest.New(t)
	n.Process().Call(define(n, &wirepb.Options{}))
	w, _ := n.Connect(nil)
	_, pid, _ := w.Identify()
	require.Equal(t, ownertest.PID, pid)
}
