package streams_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/stream"
	"yr/stream/recordlog"
)

func withClosedStreams(t *testing.T, count int) (*lab, []*node) {
	l, nodes := newLabWithRecords(t)
	l.announce()
	s := nodes[2].session()
	for i := range count {
		writer := replicatedWriter(1)
		writer.Stream = fmt.Append(nil, "s", i)
		require.NoError(t, s.open(writer))
		require.NoError(t, s.close(1))
	}
	l.run(4)
	return l, nodes
}

func TestClosedStreamsAreNotPolled(t *testing.T) {
	idleReads := func(streams int) int {
		l, _ := withClosedStreams(t, streams)
		l.records.reads = 0
		l.run(60)
		return l.records.reads
	}
	require.Zero(t, idleReads(0))
	require.Equal(t, idleReads(1), idleReads(50))
}

func TestAHomeNoticesThatItsClosedStreamsWereTakenOver(t *testing.T) {
	l, nodes := withClosedStreams(t, 50)
	l.announce(nodes[2])
	l.settle()
	l.announce()
	l.run(2)
	require.Equal(t, []int{50, 0}, []int{nodes[0].Len(), nodes[2].Len()})
}

func TestAHomeNoticesTakeoversThatWereNotRecorded(t *testing.T) {
	l, nodes := withClosedStreams(t, 20)
	consumer := reader(1, true)
	consumer.Stream = []byte("s7")
	require.NoError(t, nodes[2].session().open(consumer))
	l.run(5)
	logs, err := recordlog.List(t.Context(), &l.records)
	require.NoError(t, err)
	for _, log := range logs { // as a node of 0.4.0 does
		log.Home = nodes[0].tag
		_, err := log.Commit(t.Context(), stream.Batch{})
		require.NoError(t, err)
	}
	l.run(2)
	require.False(t, nodes[2].Has(streamKey("s7")), "an open stream is noticed at once")
	l.run(2 * len(logs))
	require.Zero(t, nodes[2].Len())
}
