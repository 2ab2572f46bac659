package controller_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/test/harness/known"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
	"yr/workloads/tasks/controllertest"
)

func (s *fixture) sendOrStartWith(start controller.Start, key string, value []byte) (tasks.ID, error) {
	start.Queue, start.Key, start.Inputs = s.f.Queue, "k", [][]byte{value}
	start.Event = &controller.Message{Name: "e", Key: key, Value: value}
	ids, err := s.elector.Controller(controller.Unsharded).SendOrStart(s.t.Context(), start)
	if err != nil {
		return "", err
	}
	return ids[0], nil
}

// sendOrStart uses a number as the event's key and value, and as the input.
func (s *fixture) sendOrStart(n int) tasks.ID {
	id, err := s.sendOrStartWith(controller.Start{}, strconv.Itoa(n), []byte(strconv.Itoa(n)))
	require.NoError(s.t, err)
	return id
}

// consume takes up to limit events, replies to each with its value, and lets the attempt succeed.
func (s *fixture) consume(batch controllertest.Batch, limit int) (values []string) {
	id := batch.Work[0].ID
	var updates []controller.Update
	for n := range limit {
		e := &tasks.Event{Name: "e", Number: n}
		value, found, err := s.elector.Controller(controller.Unsharded).Reader.Event(s.t.Context(), id, *e)
		require.NoError(s.t, err)
		if found {
			values = append(values, string(value))
			wait := &tasks.Step{Name: fmt.Sprint("wait ", n), Event: e}
			updates = append(updates, controller.Update{ID: id, Described: wait, Item: &controller.Item{ReplyTo: e, Value: value}})
		}
	}
	batch.Done <- append(updates, controller.Update{ID: id, Outcome: tasks.Succeeded})
	s.ended(id)
	return values
}

func TestABacklogOfEventsKeepsItsOrderThroughRunsAndOwners(t *testing.T) {
	s := openCount(t)
	var sent, handled []string
	send := func() tasks.ID {
		sent = append(sent, strconv.Itoa(len(sent)))
		return s.sendOrStart(len(sent) - 1)
	}
	first := send()
	for range 600 { // several transactions
		require.Equal(t, first, send())
	}
	for range 3 {
		batch := s.Next()
		require.Equal(t, strconv.Itoa(len(handled)), string(batch.Work[0].Input), "the input of the oldest event")
		handled = append(handled, s.consume(batch, 10)...)
		s.restart()
		send()
	}
	require.Equal(t, sent, append(handled, s.consume(s.Next(), 1000)...))
	require.Len(t, s.views(""), 4)
	for _, key := range []string{"0", "15", "600"} {
		reply, err := s.elector.Controller(controller.Unsharded).Reply(t.Context(), first, "e", key, time.Minute)
		require.NoError(t, err)
		require.Equal(t, key, string(reply.Value))
	}
	keys := strings.Join(s.keys("tasks/x/"), " ")
	require.NotContains(t, keys, "/start/")
	require.LessOrEqual(t, strings.Count(keys, "/number/"), 2*len(sent), "only the first and the last run know an event")
}

func TestALateRepetitionOfAForwardedEventIsDropped(t *testing.T) {
	s := openCount(t)
	first := s.sendOrStart(0)
	s.sendOrStart(1)
	s.consume(s.Next(), 1)
	batch := s.Next()
	for r, err := range durable.All(t.Context(), s.Records, "tasks/keys/") {
		require.NoError(t, err)
		if bytes.Contains(r.Value, []byte(first)) { // the records of the requests expire
			_, err = s.Records.Apply(t.Context(), durable.Txn{Do: []durable.Write{{Key: r.Key, Delete: true}}})
			require.NoError(t, err)
		}
	}
	require.Equal(t, first, s.sendOrStart(1))
	require.Equal(t, []string{"1"}, s.consume(batch, 9))
}

func TestOnlyEventsAfterACancellationAreForwarded(t *testing.T) {
	s := openCount(t)
	first := s.sendOrStart(0)
	batch := s.Next()
	s.sendOrStart(1)
	_, err := s.elector.Controller(controller.Unsharded).Cancel(t.Context(), first)
	require.NoError(t, err)
	require.Equal(t, first, s.sendOrStart(2))
	batch.Done <- []controller.Update{{ID: first, Outcome: tasks.Stopped}}
	require.Equal(t, []string{"2"}, s.consume(s.Next(), 9))
	require.Contains(t, s.ended(first)[0].Warnings[0], "has left 2 of the events")
}

func TestTheLargestEventIsForwardedWithItsInputAndValues(t *testing.T) {
	s := openCount(t)
	s.sendOrStart(0)
	large := bytes.Repeat([]byte("1"), tasks.MaxInput)
	start := controller.Start{Values: []string{fmt.Sprintf("%x", sha256.Sum256(large))}}
	_, err := s.sendOrStartWith(start, "", large)
	require.ErrorIs(t, err, tasks.ErrNoValue)
	c := s.elector.Controller(controller.Unsharded)
	require.NoError(t, c.PutValue(t.Context(), s.f.Queue, large))
	_, err = s.sendOrStartWith(start, "", large)
	require.NoError(t, err)
	s.consume(s.Next(), 1)
	work := s.Next().Work[0]
	value, _, err := c.Reader.Event(t.Context(), work.ID, tasks.Event{Name: "e"})
	require.NoError(t, err)
	require.True(t, bytes.Equal(large, value) && bytes.Equal(large, work.Input))
}

func TestAnEventOfACollectedVersionStartsTheLatest(t *testing.T) {
	s := openCount(t)
	s.sendOrStart(0)
	s.declare("second", "")
	s.sendOrStart(1)
	s.declare("third", "")
	s.Advance(2 * time.Hour)
	s.restart()
	s.Until(func() bool { return len(s.elector.Controller(controller.Unsharded).Catalog.Versions("p")) == 2 })
	s.consume(s.Next(), 1)
	require.Equal(t, s.f.Queue, s.Next().Work[0].ID.Queue())
}

func TestAnEndlessTaskDropsTheEventKeysAndRepliesOfOldRounds(t *testing.T) {
	s := openCount(t)
	h := s.elector.Controller(controller.Unsharded)
	id := s.start(1, controller.Start{})[0]
	const rounds = 10
	for round := range rounds {
		running := s.Next()
		_, err := h.Send(t.Context(), id, controller.Message{Name: "e", Key: strconv.Itoa(round), Value: []byte("1")})
		require.NoError(t, err)
		event := &tasks.Event{Name: "e", Number: round}
		reply := &controller.Item{ReplyTo: event, Value: []byte("1")}
		running.Done <- []controller.Update{
			{ID: id, Described: &tasks.Step{Name: "wait", Event: event}, Item: reply},
			{ID: id, Restart: &tasks.Restart{}},
		}
	}
	last := s.Next()
	require.Equal(t, rounds, last.Work[0].Round)
	expiring := s.start(1, controller.Start{Delay: 99})[0] // its deletion shows that the retention has been applied
	_, err := h.Cancel(t.Context(), expiring)
	require.NoError(t, err)
	s.ended(expiring)
	s.Advance(90 * 24 * time.Hour)
	_, err = h.SetRetention(t.Context(), "p", 3600)
	require.NoError(t, err)
	s.Until(func() bool { return len(s.keys("tasks/i/")) == 1 })
	stored := s.keys("tasks/x/")
	known.Fault(t, "endless-task-keeps-events", func(t require.TestingT) { require.Less(t, len(stored), rounds, stored) })
}
