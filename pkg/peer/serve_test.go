package peer

import (
	"bytes"
	"io"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

// reusedMemory is a Source with one object, whose memory is overwritten as soon as the object is released.
type reusedMemory struct {
	file     *os.File
	object   []byte
	released chan struct{} // receives after each overwrite
}

func newReusedMemory(t *testing.T, object []byte) *reusedMemory {
	return &reusedMemory{file: newMemory(t, object).f, object: object, released: make(chan struct{}, 16)}
}

// Open implements Source.
func (m *reusedMemory) Open([]byte) (*os.File, int64, int64, func(), error) {
	release := func() {
		_, _ = m.file.WriteAt(bytes.Repeat([]byte{0xdb}, len(m.object)), 0)
		m.released <- struct{}{}
	}
	_, err := m.file.WriteAt(m.object, 0)
	return m.file, 0, int64(len(m.object)), release, err
}

// startOlder runs a node that knows no checksums, like those up to 0.2.0.
func startOlder(t testing.TB, id yr.Node, opts ...option) *node {
	n := prepare(t, id, opts...)
	n.checksums = false
	n.open()
	return n
}

func TestASlowReaderOfAnOlderVersionGetsTheObjectAfterItsMemoryIsReused(t *testing.T) {
	memory := newReusedMemory(t, noise(1, inlineMost+4096)) // fits into the socket's buffers
	reader, sender := startOlder(t, "a"), start(t, "b", source(memory))
	sock, _, err := reader.dial(t.Context(), sender.address, protocolBulk, "b", reader.own(0))
	require.NoError(t, err)
	defer sock.drop()
	_, err = sock.Write(make([]byte, requestHeader))
	require.NoError(t, err)

	<-memory.released
	response := make([]byte, answerHeader+len(memory.object))
	_, err = io.ReadFull(sock, response)
	require.NoError(t, err)
	require.True(t, bytes.Equal(memory.object, response[answerHeader:]), "the reader got bytes of the memory's next user")
}

func TestAnObjectIsHeldUntilTheReaderAcknowledgesIt(t *testing.T) {
	memory := newReusedMemory(t, noise(1, copySize+1))
	reader, sender := start(t, "a"), prepare(t, "b", source(memory))
	sender.pace.stall = time.Hour
	sender.open()
	sock, _, err := reader.dial(t.Context(), sender.address, protocolBulk, "b", reader.own(0))
	require.NoError(t, err)
	defer sock.drop()
	_, err = sock.Write(make([]byte, requestHeader))
	require.NoError(t, err)
	_, err = io.ReadFull(sock, make([]byte, answerHeader+len(memory.object)+sumLen))
	require.NoError(t, err)
	require.Never(t, func() bool { return len(memory.released) > 0 }, 50*time.Millisecond, time.Millisecond)

	_, err = sock.Write([]byte{0})
	require.NoError(t, err)
	<-memory.released
}

func TestAReaderThatTheSenderHasGivenUpFetchesAgain(t *testing.T) {
	memory := newReusedMemory(t, noise(1, copySize+1))
	reader, sender := prepare(t, "a"), start(t, "b", source(memory))
	reader.pace.stall = time.Hour
	reader.open()
	got := make([]byte, len(memory.object))
	_, err := reader.Fetch(t.Context(), "b", sender.address, nil, func(int64) ([]byte, error) {
		<-memory.released
		return got, nil
	})
	require.NoError(t, err)
	require.True(t, bytes.Equal(memory.object, got))
}

// changingSource gives each request the next of its versions, as an older node does that reuses memory too early.
type changingSource struct {
	file     *os.File
	versions []int64 // the offset of the bytes for each request
	requests atomic.Int32
}

// Open implements Source.
func (s *changingSource) Open([]byte) (*os.File, int64, int64, func(), error) {
	return s.file, s.versions[int(s.requests.Add(1)-1)%len(s.versions)], 2 * inlineMost, nil, nil
}

func TestALargeAnswerOfAnOlderNodeCountsWhenItHasArrivedTwice(t *testing.T) {
	content := noise(1, 3*inlineMost)
	read := func(versions ...int64) ([]byte, error) {
		s := &changingSource{file: newMemory(t, content).f, versions: versions}
		return fetch(start(t, "a"), startOlder(t, "b", source(s)), "x")
	}
	for _, versions := range [][]int64{{0, 0}, {1, 0, 0}, {0, 1, 2, 0}} {
		got, err := read(versions...)
		require.NoError(t, err)
		require.True(t, bytes.Equal(content[:2*inlineMost], got), "%v", versions)
	}
	_, err := read(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)
	require.Equal(t, yr.Communication, yr.CodeOf(err))
	require.ErrorContains(t, err, "upgrade it")
}

func TestAnObjectInAFileOnDiskIsSentWithoutAMapping(t *testing.T) {
	file, err := os.CreateTemp(t.TempDir(), "")
	require.NoError(t, err)
	defer file.Close()
	memory := newReusedMemory(t, noise(1, chunkSize+hashStep+1))
	memory.file = file
	sender := start(t, "b", source(memory))
	mapped, release := sender.mappings.acquire(file)
	release()
	require.Nil(t, mapped)
	got, err := fetch(start(t, "a"), sender, "x")
	require.NoError(t, err)
	require.True(t, bytes.Equal(memory.object, got))
}

func TestAMappingExpiresOnlyWhenItIsUnused(t *testing.T) {
	m := mappings{byInode: map[uint64]*mapping{}}
	mapped, release := m.acquire(newMemory(t, []byte("bytes")).f)
	m.expire(0)
	require.Equal(t, "bytes", string(mapped))
	release()
	m.expire(0)
	require.Empty(t, m.byInode)
}
