package datasystem

import (
	"bytes"
	"context"
	"log"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/test/harness"
)

func TestTheEditionDecidesWhetherASubscriptionPersists(t *testing.T) {
	cluster := harness.Start(t)
	defer log.SetOutput(log.Writer())
	for name, row := range map[string]struct {
		option, variable string
		open             func(*Client, context.Context, string, string) (*Consumer, error)
		inMemory         bool
		kept, notices    int
	}{
		"no-edition":     {open: (*Client).Consumer, notices: 1},
		"option":         {option: "0.5", open: (*Client).Consumer, kept: 1},
		"variable":       {variable: "0.5", open: (*Client).Consumer, kept: 1},
		"option-wins":    {option: "0.4", variable: "0.5", open: (*Client).Consumer, notices: 1},
		"in-memory":      {option: "0.5", open: (*Client).Consumer, inMemory: true},
		"transient":      {option: "0.5", open: (*Client).TransientConsumer},
		"old-transient":  {open: (*Client).TransientConsumer},
		"old-persistent": {open: (*Client).PersistentConsumer, kept: 1},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, logged := t.Context(), &bytes.Buffer{}
			log.SetOutput(logged)
			t.Setenv(edition.Variable, row.variable)
			client, err := Dial(ctx, Options{Socket: cluster.Session.Socket, Edition: row.option})
			require.NoError(t, err)
			defer client.Close()
			for _, stream := range []string{name + "-1", name + "-2"} {
				first, err := row.open(client, ctx, stream, "billing")
				require.NoError(t, err)
				p, err := client.Producer(ctx, stream, StreamOptions{Durable: !row.inMemory})
				require.NoError(t, err)
				require.NoError(t, p.Send(ctx, []byte("unread")))
				require.NoError(t, p.Flush(ctx))
				require.NoError(t, first.Close())

				second, err := row.open(client, ctx, stream, "billing")
				require.NoError(t, err)
				elements, err := second.Receive(ctx, 0, 10)
				require.NoError(t, err)
				require.Len(t, elements, row.kept)
			}
			require.Equal(t, row.notices, strings.Count(logged.String(), "rule persistent-subscriptions"), logged)
		})
	}
	_, err := Dial(t.Context(), Options{Socket: cluster.Session.Socket, Edition: "0.3"})
	require.ErrorContains(t, err, "name one of 0.4, 0.5")
}
