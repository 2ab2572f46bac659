package checksum

import (
	"bytes"
	"encoding/hex"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

// stream is a connection that reads from one place and writes to another.
type stream struct {
	net.Conn
	in  io.Reader
	out io.Writer
}

func (s stream) Read(b []byte) (int, error)  { return s.in.Read(b) }
func (s stream) Write(b []byte) (int, error) { return s.out.Write(b) }

func encode(t *testing.T, writes ...[]byte) []byte {
	var out bytes.Buffer
	conn := NewConn(stream{out: &out})
	for _, b := range writes {
		n, err := conn.Write(b)
		require.NoError(t, err)
		require.Equal(t, len(b), n)
	}
	return out.Bytes()
}

func decode(wire []byte) ([]byte, error) {
	return io.ReadAll(NewConn(stream{in: bytes.NewReader(wire)}))
}

func TestTheLayoutIsTheDocumentedOne(t *testing.T) {
	require.Equal(t, "09000000"+"f6ffffff"+"2639f4cb"+"313233343536373839", hex.EncodeToString(encode(t, []byte("123456789"))))
}

func TestBytesArriveHoweverTheyAreSplit(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	var writes [][]byte
	for _, size := range []int{0, 1, firstBuffer - headerLen, firstBuffer, MaxBlock, 7, 2*MaxBlock + 1} {
		b := make([]byte, size)
		_, _ = random.Read(b)
		writes = append(writes, b)
	}
	for _, split := range []func(io.Reader) io.Reader{iotest.HalfReader, iotest.OneByteReader, iotest.DataErrReader} {
		got, err := io.ReadAll(NewConn(stream{in: split(bytes.NewReader(encode(t, writes...)))}))
		require.NoError(t, err)
		require.True(t, bytes.Equal(slices.Concat(writes...), got))
	}
}

func TestEveryFlippedBitEndsTheStreamBeforeItsBlock(t *testing.T) {
	wire := encode(t, []byte("first"), []byte("other"), []byte("third"))
	block := len(wire) / 3
	for bit := 8 * block; bit < 16*block; bit++ {
		damaged := bytes.Clone(wire)
		damaged[bit/8] ^= 1 << (bit % 8)
		before := Mismatches()
		got, err := decode(damaged)
		require.ErrorIs(t, err, ErrMismatch, "bit %d", bit)
		require.Equal(t, "first", string(got), "bit %d", bit)
		require.Equal(t, before+1, Mismatches())
	}
}

func TestWrongBlocksAreErrors(t *testing.T) {
	wire := encode(t, []byte("first"), []byte("other"), []byte("third"))
	blocks := slices.Collect(slices.Chunk(wire, len(wire)/3))
	for name, row := range map[string]struct {
		second []byte
		want   string
	}{
		"missing":   {blocks[2], "checksum"},
		"repeated":  {blocks[0], "checksum"},
		"truncated": {blocks[1][:headerLen+1], "unexpected EOF"},
		"too large": {appendBlock(nil, make([]byte, MaxBlock+1), 0), "over the limit"},
	} {
		got, err := decode(slices.Concat(blocks[0], row.second))
		require.ErrorContains(t, err, row.want, name)
		require.Equal(t, "first", string(got), name)
	}
}

func TestAReadContinuesAfterATimeoutInsideABlock(t *testing.T) {
	conn := NewConn(stream{in: iotest.TimeoutReader(iotest.OneByteReader(bytes.NewReader(encode(t, []byte("whole")))))})
	_, err := io.ReadAll(conn)
	require.ErrorIs(t, err, iotest.ErrTimeout)
	got, err := io.ReadAll(conn)
	require.NoError(t, err)
	require.Equal(t, "whole", string(got))
}
