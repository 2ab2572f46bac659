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

// candidate is a master that becomes leader at a given time. Without that time, it never responds.
type candidate struct {
	masterpb.UnimplementedMasterServer
	elected time.Time
}

func (c candidate) Masters(ctx context.Context, _ *masterpb.MastersRequest) (*masterpb.MastersResponse, error) {
	if c.elected.IsZero() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &masterpb.MastersResponse{Leading: time.Now().After(c.elected), Epoch: 2}, nil
}

func (c candidate) serve(t *testing.T) *bufconn.Listener {
	listener, server := bufconn.Listen(1<<16), grpc.NewServer()
	masterpb.RegisterMasterServer(server, c)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener
}

func TestANewLeaderIsFoundWithinASecondWhileTheOldOneIsSilent(t *testing.T) {
	for after := time.Second; after < 6*time.Second; after += 250 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			next := candidate{elected: time.Now().Add(after)}
			masters := map[string]*bufconn.Listener{"old:1": candidate{}.serve(t), "next:1": next.serve(t)}
			l := newLeaders([]string{"old:1", "next:1"}, func(ctx context.Context, address string) (net.Conn, error) {
				return masters[address].DialContext(ctx)
			}, zerolog.Nop())
			ctx, end := context.WithCancel(t.Context())
			l.open(ctx)
			defer l.close()
			defer end()
			l.search()
			for leader, changed := l.leader(); leader == ""; leader, changed = l.leader() {
				<-changed
			}
			require.LessOrEqual(t, time.Since(next.elected), searchTimeout)
		})
	}
}
