package test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
	"yr/test/harness/spawner"
)

func TestATriggerWithoutAnApplicationWaitsForSpawnsProgram(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	f := c.Frontend()
	client, err := datasystem.Dial(t.Context(), datasystem.Options{Socket: c.Session.Socket})
	require.NoError(t, err)
	defer client.Close()
	ask := func(method string, body any) harness.Answer {
		return f.Ask(method+" /yr/v1/triggers/in", body, f.Token())
	}
	awaitShown := func(text string) {
		harness.Eventually(t, text, func() (bool, string) {
			shown := c.MustYr("triggers", "list")
			return strings.Contains(strings.Join(strings.Fields(shown), " "), text), shown
		})
	}
	producer, err := client.Producer(t.Context(), "events", datasystem.StreamOptions{Durable: true})
	require.NoError(t, err)
	for _, element := range []string{"\x0a\x01a", "no event", "\x0a\x01b"} { // two CloudEvents that have only an ID
		require.NoError(t, producer.Send(t.Context(), []byte(element)))
	}
	require.NoError(t, producer.Flush(t.Context()))

	ask("PUT", harness.JSON{"stream": "events", "task": "f"}).Fails(http.StatusBadRequest, int(yr.ParamInvalid), "[tool.yr]")
	sink := func(name string) harness.JSON {
		return harness.JSON{"system": spawner.System, "actor": "counter", "name": name, "method": "add"}
	}
	ask("PUT", harness.JSON{"stream": "events", "decode": "cloudevent", "sinks": []any{sink("x"), sink("y")}}).OK()
	awaitShown("no program has registered this system")

	caller := spawner.Caller{Address: c.HostActors(spawner.Counter(t)).Proxy}
	defer caller.Close()
	awaitShown(" 0 3 1") // the lag, the messages and the dead letters
	for _, name := range []string{"x", "y"} {
		harness.Eventually(t, "both events reach "+name, func() (bool, string) {
			count, _ := caller.Call(name, "get")
			return count == 2, ""
		})
	}
	ask("DELETE", nil).OK()
	ask("DELETE", nil).Fails(http.StatusNotFound, int(yr.InstanceNotFound), "none of this name")
	require.NotContains(t, c.MustYr("stream", "show", "events"), "yr.default.in")
}
