package client

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"yr/master/masterpb"
)

// candidate is a master that leads from some time on.
type candidate struct {
	masterpb.UnimplementedMasterServer
	elected time.Time
}

func (c candidate) Masters(context.Context, *masterpb.MastersRequest) (*masterpb.MastersResponse, error) {
	return &masterpb.MastersResponse{Leading: time.Now().After(c.elected), Epoch: 2}, nil
}

func TestANewLeaderIsFoundWithinASecondWhileTheOldOneIsSilent(t *testing.T) {
	for after := time.Second; after < 6*time.Second; after += 250 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			next, listener, server := candidate{elected: time.Now().Add(after)}, bufconn.Listen(1<<16), grpc.NewServer()
			masterpb.RegisterMasterServer(server, next)
			go func() { _ = server.Serve(listener) }()
			defer server.Stop()
			l := newLeaders([]string{"old:1", "next:1"}, func(ctx context.Context, address string) (net.Conn, error) {
				if address == "old:1" {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return listener.DialContext(ctx)
			}, zerolog.Nop())
			life, end := context.WithCancel(t.Context())
			l.open(life)
			defer l.close()
			defer end()
			_, found := l.leader()
			l.search()
			<-found
			require.LessOrEqual(t, time.Since(next.elected), searchTimeout)
		})
	}
}
