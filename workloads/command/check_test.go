package command

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestACheckReportsItsStatusAndOutput(t *testing.T) {
	for command, want := range map[string]string{
		"echo 1; sleep 600 &":        "",
		"exit 3":                     "the check exited with status 3",
		"echo no broker >&2; exit 1": "the check exited with status 1: no broker",
	} {
		got, err := check(command, time.Minute)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	got, err := check("sleep 600", time.Millisecond)
	require.NoError(t, err)
	require.Contains(t, got, "did not end")
}
