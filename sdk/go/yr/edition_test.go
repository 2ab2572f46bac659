package yr_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/sdk/go/session"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

func TestWorkersGetTheEditionOfTheirProgram(t *testing.T) {
	socket := harness.Start(t).Session.Socket
	t.Setenv(edition.Variable, "0.5")
	for want, options := range map[string]yr.Options{
		"0.5":   {Socket: socket},
		"0.4":   {Socket: socket, Edition: "0.4"},
		"unset": {Node: &session.Local{Socket: socket}}, // as the daemon's own clients are
	} {
		client, err := yr.Open(t.Context(), options)
		require.NoError(t, err)
		got, err := yr.Get[string](t.Context(), client.Function("os", "getenv").Call(t.Context(), edition.Variable, "unset"))
		require.NoError(t, client.Close())
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}
