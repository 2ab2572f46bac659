package data_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/stream"
	"yr/test/inprocess"
)

const maxSize = 4 << 20

// produce sends elements to the stream "s", and returns when they are part of it.
func produce(t *testing.T, client *datasystem.Client, o datasystem.StreamOptions, elements ...string) *datasystem.Producer {
	t.Helper()
	o.MaxSize = maxSize
	producer, err := client.Producer(t.Context(), "s", o)
	require.NoError(t, err)
	for _, element := range elements {
		require.NoError(t, producer.Send(t.Context(), []byte(element)))
	}
	require.NoError(t, producer.Flush(t.Context()))
	return producer
}

func (n *node) subscribe() *datasystem.Consumer {
	n.t.Helper()
	consumer, err := n.client.Consumer(n.t.Context(), "s", "all")
	require.NoError(n.t, err)
	return consumer
}

// receive waits a second for ten elements, and returns those that have come.
func receive(t *testing.T, consumer *datasystem.Consumer) (texts []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	elements, err := consumer.Receive(ctx, 10, 10)
	require.NoError(t, err)
	for _, e := range elements {
		texts = append(texts, string(e.Data))
	}
	return texts
}

func TestElementsAreDeliveredInOrderAndCounted(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		consumer := n.subscribe()
		produce(t, n.client, datasystem.StreamOptions{}, "one", "two")
		require.Equal(t, []string{"one", "two"}, receive(t, consumer))
		require.Subset(t, n.Data().Counters(), map[string]uint64{"streams": 1, "streams_elements_received_total": 2, "streams_elements_delivered_total": 2})
	})
}

func TestAStreamCanBeDeletedOnceTheSessionOfItsProducerHasEnded(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		program := n.Client("")
		produce(t, program.Data(), datasystem.StreamOptions{Retain: 1}, "kept")
		require.Error(t, n.Data().DeleteStream(t.Context(), yr.DefaultTenant, "s"))
		views, _ := n.Data().Streams(stream.Filter{}, 10)
		require.Len(t, views, 1)
		require.NoError(t, program.Close())
		synctest.Wait()
		require.NoError(t, n.Data().DeleteStream(t.Context(), yr.DefaultTenant, "s"))
		views, _ = n.Data().Streams(stream.Filter{}, 10)
		require.Empty(t, views)
		advance(5 * time.Second)
		require.Zero(t, n.Store.Stats().Live)
	})
}

func TestADurableStreamResumesAfterTheLastAcknowledgedElement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := inprocess.Options{StreamDir: t.TempDir()}
		n := open(t, options)
		producer := produce(t, n.client, datasystem.StreamOptions{Durable: true})
		consumer := n.subscribe()
		require.NoError(t, producer.Close())
		produce(t, n.client, datasystem.StreamOptions{Durable: true}, "one", "two", "three")
		require.Len(t, receive(t, consumer), 3)
		require.NoError(t, consumer.Ack(1))
		advance(time.Second)
		n.Stop()
		require.Equal(t, []string{"two", "three"}, receive(t, open(t, options).subscribe()))
	})
}

func TestANodeWithoutADirectoryRefusesDurableStreams(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		_, err := n.client.Producer(t.Context(), "s", datasystem.StreamOptions{Durable: true, MaxSize: maxSize})
		require.ErrorContains(t, err, "durable")
	})
}
