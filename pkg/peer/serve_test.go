package peer

import (
	"bytes"
	"io"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
