package session_test

import (
	"bytes"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/session"
)

type echo struct{ c *session.Conn }

func (e echo) Frames(frames []byte) error {
	e.c.Queue(func(dst []byte) []byte { return append(dst, frames...) })
	e.c.Flush()
	return nil
}

func exchange(t *testing.T, nc *net.UnixConn) {
	t.Helper()
	sent := frame("there and back")
	send(t, nc, sent)
	back := make([]byte, len(sent))
	_, err := io.ReadFull(nc, back)
	require.NoError(t, err)
	require.Equal(t, sent, back)
}

func openFiles(t *testing.T) int {
	t.Helper()
	list, err := os.ReadDir("/proc/self/fd")
	require.NoError(t, err)
	return len(list)
}

// busyPair is a pair whose connection echoes, and has been used so much that it has a gate.
func busyPair(t *testing.T) (*session.Conn, *net.UnixConn, <-chan error) {
	t.Helper()
	c, nc := pair(t)
	end, before := serve(c, echo{c}), openFiles(t)
	for range 1000 {
		exchange(t, nc)
	}
	require.Equal(t, before+1, openFiles(t))
	return c, nc, end
}

// stall queues more than the socket takes.
func stall(c *session.Conn) []byte {
	much := bytes.Repeat([]byte("0123456789"), 400_000)
	c.Queue(func(dst []byte) []byte { return append(dst, much...) })
	c.Flush()
	return much
}

func TestABusySessionWakesAfterPausesOfAnyLength(t *testing.T) {
	_, nc, end := busyPair(t)
	for pause := time.Duration(0); pause < 300*time.Microsecond; pause += time.Microsecond {
		for began := time.Now(); time.Since(began) < pause; { // too short to sleep
		}
		exchange(t, nc)
	}
	require.NoError(t, nc.Close())
	require.NoError(t, <-end)
}

func TestABusySessionGivesASlowReaderEverythingAndItsLastWords(t *testing.T) {
	c, nc, end := busyPair(t)
	much := stall(c)
	got := make([]byte, len(much)-500_000)
	_, err := io.ReadFull(nc, got)
	require.NoError(t, err)
	c.Last([]byte("last"))
	rest, err := io.ReadAll(nc)
	require.NoError(t, err)
	require.True(t, bytes.Equal(append(much, "last"...), slices.Concat(got, rest)))
	<-end
}

func TestABusySessionEndsAndLeavesNoFile(t *testing.T) {
	for name, finish := range map[string]func(*session.Conn, *net.UnixConn){
		"closed":           func(c *session.Conn, _ *net.UnixConn) { c.Close() },
		"last words":       func(c *session.Conn, _ *net.UnixConn) { c.Last([]byte("unread")) },
		"its peer is gone": func(_ *session.Conn, nc *net.UnixConn) { _ = nc.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			before := openFiles(t)
			c, nc, end := busyPair(t)
			stall(c)
			finish(c, nc)
			<-end
			c.Wait()
			_ = nc.Close()
			require.Equal(t, before, openFiles(t))
		})
	}
}
