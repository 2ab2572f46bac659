package loop_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/loop"
	"yr/agent/session"
	"yr/pkg/wire"
)

func TestSerialWorkRunsInOrderAndIsFlushed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := loop.New(loop.Options{})
		defer l.Close()
		var order []int
		for i := range 3 {
			l.Serial("shop", func(context.Context) {
				time.Sleep(time.Duration(3-i) * time.Second)
				order = append(order, i)
				l.Serial("shop", func(context.Context) { order = append(order, 10+i) })
			})
		}
		l.FlushSerial(t.Context())
		require.Equal(t, []int{0, 1, 2, 10, 11, 12}, order)
	})
}

func TestSerialWorkOfOneTenantDoesNotDelayAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := loop.New(loop.Options{})
		defer l.Close()
		began, waited := time.Now(), time.Duration(-1)
		l.Serial("lab", func(context.Context) { time.Sleep(time.Hour) })
		l.Serial("shop", func(context.Context) { waited = time.Since(began) })
		l.FlushSerial(t.Context())
		require.Zero(t, waited)
		require.Equal(t, time.Hour, time.Since(began), "a flush waits for all tenants")
	})
}

type slowLink struct {
	queued   int
	readable chan struct{}
}

func (*slowLink) Flush()          {}
func (s *slowLink) WaitWritable() { <-s.readable }
func (s *slowLink) Append(frames []byte) int {
	s.queued += len(frames)
	return s.queued
}

func TestValuesForASlowReaderWaitInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, link := loop.New(loop.Options{}), &slowLink{queued: session.HighWater, readable: make(chan struct{})}
		defer l.Close()
		out := l.LinkOutput(link)
		var sent []int
		l.Do(func() {
			for i := range 3 {
				out.WhenWritable(func() {
					sent = append(sent, i)
					out.SendEmpty(wire.Pong, 0)
				})
			}
		})
		require.Equal(t, []int{0}, sent)
		link.queued = 0
		close(link.readable)
		synctest.Wait()
		require.Equal(t, []int{0, 1, 2}, sent)
	})
}

func TestRequestsWaitForTheEndOfRecovery(t *testing.T) {
	l := loop.New(loop.Options{})
	defer l.Close()
	var order []string
	l.BeginRecovery()
	l.AfterRecovery(func() { order = append(order, "request") })
	l.EndRecovery(func() { order = append(order, "reconcile") })
	l.Freeze()
	l.Do(func() { order = append(order, "too late") })
	require.Equal(t, []string{"reconcile", "request"}, order)
}
