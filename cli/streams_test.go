package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/gateway/client"
	"yr/pkg/yr"
)

func TestStreamsAsOperatorsSeeThem(t *testing.T) {
	clicks := yr.StreamView{
		Name: "clicks", Tenant: "default", Node: "n1", State: "stuck", Reason: "its disk is full", Producers: 1, Consumers: 1, Lag: 51,
		Held: yr.Elements{N: 100, Bytes: 10_000}, MaxBytes: 1 << 30, Retain: 2, Durable: true,
		Flow: yr.StreamFlow{In: yr.Elements{N: 101, Bytes: 10_100}, Out: yr.Elements{N: 100, Bytes: 10_000}, Dropped: yr.Elements{N: 1, Bytes: 100}},
		Subscriptions: []yr.SubscriptionView{
			{Name: "counter", Node: "n1", Acked: 50, Lag: 51}, {Name: "gone", Acked: 100, Lag: 1, Unread: 1},
		},
	}
	at := client.TCP(master(t, clicks,
		yr.StreamView{Name: "taps", Tenant: "default", State: "ready"}, yr.StreamView{Name: "taps", Tenant: "acme", State: "ready"}), "secret")
	defer at.Close()
	out := func(do func(*Output) error) string {
		var b bytes.Buffer
		require.NoError(t, do(&Output{Out: &b, Err: &b}))
		return b.String()
	}

	shown := out(func(o *Output) error { return ShowStream(t.Context(), at, "", "clicks", o) })
	for _, line := range []string{
		"stream clicks of tenant default lives on node n1 and is stuck: its disk is full",
		"received        101  9.86KiB", "delivered       100  9.77KiB", "dropped           1  100B", "held            100  9.77KiB",
		"keeps up to 1GiB until every subscription has acknowledged it; gives up nothing before consumer number 2 has come; on disk",
		"counter       n1              50   51       0", "gone                         100    1       1",
	} {
		require.Contains(t, strings.Split(shown, "\n"), line)
	}
	require.Contains(t, out(func(o *Output) error { return DeleteStream(t.Context(), at, "acme", "taps", o) }), "stream taps is deleted")

	for name, want := range map[string]string{
		"taps":   "tenants acme, default have one of that name; say whose with --tenant",
		"clicky": "there is none; `yr list streams` shows what there is",
	} {
		require.ErrorContains(t, ShowStream(t.Context(), at, "", name, &Output{}), want)
		require.ErrorContains(t, DeleteStream(t.Context(), at, "", name, &Output{}), want)
	}
}
