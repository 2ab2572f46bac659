package peer

import (
	"bytes"
	"io"
	"os"
	"testing"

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

func TestASlowReaderOfAnOlderVersionGetsTheObjectAfterItsMemoryIsReused(t *testing.T) {
	memory := newReusedMemory(t, noise(1, inlineMost+4096)) // fits into the socket's buffers
	reader, sender := start(t, "a"), start(t, "b", source(memory))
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
