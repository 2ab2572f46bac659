package actors

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestTheLastResponseOfAMemberThatHasLeftIsAwaitedBriefly(t *testing.T) {
	for delay, want := range map[time.Duration]yr.Code{responseGrace / 2: yr.OK, 2 * responseGrace: yr.Communication} {
		synctest.Test(t, func(t *testing.T) {
			other := &member{Node: "b", Address: "b:1"}
			other.ctx, other.cancel = context.WithCancel(t.Context())
			near, far := net.Pipe()
			go func() {
				defer far.Close()
				if r, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
					_, _ = io.Copy(io.Discard, r.Body)
					other.cancel()
					time.Sleep(delay)
					_, _ = io.WriteString(far, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")
				}
			}()
			a := &Actors{opt: Options{Dial: func(context.Context, string) (net.Conn, error) { return near, nil }}}
			a.catalog.Store(&catalog{})
			_, err := newPeers(a).call(t.Context(), other, id("x"), time.Minute, peerRequest{})
			require.Equal(t, want, yr.CodeOf(err))
			time.Sleep(time.Minute)
		})
	}
}
