package session_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/agent/session"
)

// oneRound makes all busy sessions share a round, on any machine.
func oneRound(t *testing.T) {
	before := runtime.GOMAXPROCS(2)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

type handlerFunc func(frames []byte) error

func (f handlerFunc) Frames(frames []byte) error { return f(frames) }

func TestBusySessionsGetTheirOwnFramesWhileOthersComeAndGo(t *testing.T) {
	oneRound(t)
	var all sync.WaitGroup
	begin := make(chan struct{})
	for i := range 12 {
		_, nc, end := busyPair(t)
		all.Go(func() {
			<-begin
			random := rand.New(rand.NewPCG(1, uint64(i))) //nolint:gosec // a seed
			for n := range 200 + 100*i {
				sent := frame(fmt.Sprint(i, n, strings.Repeat("x", []int{0, 0, 0, 0, 0, 100, 20_000, 70_000}[random.IntN(8)])))
				back := make([]byte, len(sent))
				_, wrote := nc.Write(sent)
				_, read := io.ReadFull(nc, back)
				if !assert.NoError(t, errors.Join(wrote, read)) || !assert.True(t, bytes.Equal(sent, back)) {
					break
				}
			}
			assert.NoError(t, nc.Close())
			assert.NoError(t, <-end)
		})
	}
	close(begin)
	all.Wait()
}

// beside serves a session that echoes until it is busy and then has then, and a second one that only echoes.
func beside(t *testing.T, then func(c *session.Conn) error) (one, other *net.UnixConn, end <-chan error) {
	t.Helper()
	oneRound(t)
	_, other, otherEnd := busyPair(t)
	t.Cleanup(func() {
		_ = other.Close()
		<-otherEnd
	})
	c, one := pair(t)
	c.Throttle()
	left := 1000
	end = serve(c, handlerFunc(func(frames []byte) error {
		if left--; left < 0 {
			return then(c)
		}
		return echo{c}.Frames(frames)
	}))
	for range 1000 {
		exchange(t, other)
		exchange(t, one)
	}
	return one, other, end
}

func TestABusySessionThatDoesNotReadIsNotReadAndHoldsUpNobody(t *testing.T) {
	var handled atomic.Int32
	full := make(chan struct{}, 2)
	one, other, end := beside(t, func(c *session.Conn) error {
		if handled.Add(1) == 1 {
			stall(c)
			stall(c)
		}
		full <- struct{}{}
		return nil
	})
	send(t, one, frame("fills the queue"))
	<-full
	send(t, one, frame("waits"))
	for range 1000 {
		exchange(t, other)
	}
	require.EqualValues(t, 1, handled.Load())
	read(t, one, 8_000_000)
	<-full
	require.NoError(t, one.Close())
	require.NoError(t, <-end)
}

func TestABusySessionEndsAloneWhenItsFrameIsRefused(t *testing.T) {
	refused, handled := errors.New("refused"), 0
	one, other, end := beside(t, func(*session.Conn) error {
		handled++
		return refused
	})
	send(t, one, frame("wrong"))
	require.ErrorIs(t, <-end, refused)
	require.Equal(t, 1, handled)
	exchange(t, other)
}
