package engine

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"yr/pkg/durable"
)

func TestAClientReadsAndWatchesItsOwnVoterWithoutGRPC(t *testing.T) {
	ctx, own := t.Context(), openLone(t, Options{})
	listener, withoutRecords := bufconn.Listen(1<<16), grpc.NewServer()
	go withoutRecords.Serve(listener)
	defer withoutRecords.Stop()
	client := NewClient(ClientOptions{
		Voters: func() []string { return []string{"own"} },
		Dial:   func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) },
		Own:    func() *Group { return own },
	})
	require.NoError(t, client.Open(ctx))
	before, err := client.Range(ctx, "a", "b", 0)
	require.NoError(t, err)
	var watches [2]<-chan durable.Changes
	for i := range watches {
		watches[i], err = client.Watch(ctx, "a", before.Revision)
		require.NoError(t, err)
	}

	_, err = client.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: "a1", Value: []byte("value")}}})
	require.NoError(t, err)
	for _, watch := range watches {
		changes := <-watch
		for changes.Err == nil && len(changes.Events) == 0 {
			changes = <-watch
		}
		require.NoError(t, changes.Err)
		require.Equal(t, "value", string(changes.Events[0].Value))
		clear(changes.Events[0].Value) // each reader has its own bytes
	}
	page, err := client.Range(ctx, "a", "b", 0)
	require.NoError(t, err)
	require.Equal(t, "value", string(page.Records[0].Value))

	require.NoError(t, client.Close(ctx), "Close returns when the watches have ended")
}
