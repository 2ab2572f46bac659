// Package chunking cuts a stream where a rolling hash of its content says so, and therefore an insertion changes only
// the chunks around it. Sandboxes and backups store such chunks, compressed.
package chunking

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
)

var (
	// gear has a random number for each byte. Other numbers would make the next copy of each stream a full one.
	gear = sync.OnceValue(func() *[256]uint64 {
		var table [256]uint64
		for i := range 256 {
			sum := sha256.Sum256([]byte{byte(i)})
			table[i] = binary.LittleEndian.Uint64(sum[:])
		}
		return &table
	})
	encoder = sync.OnceValue(func() *zstd.Encoder {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(2)) // valid options
		return e
	})
	decoder = sync.OnceValue(func() *zstd.Decoder {
		d, _ := zstd.NewReader(nil) // there are no options
		return d
	})
)

// Sizes says how large chunks are.
type Sizes struct {
	Min, Max int  // bytes
	CutBits  uint // a chunk ends on average 2^CutBits bytes after Min
}

// Scan returns a scanner whose tokens are the chunks of a stream.
func (s Sizes) Scan(content io.Reader) *bufio.Scanner {
	scanner := bufio.NewScanner(content)
	scanner.Buffer(make([]byte, 4*s.Max), 4*s.Max)
	scanner.Split(s.split)
	return scanner
}

func (s Sizes) split(data []byte, atEOF bool) (advance int, chunk []byte, _ error) {
	if len(data) == 0 || len(data) < s.Max && !atEOF {
		return 0, nil, nil
	}
	table, hash, end, threshold := gear(), uint64(0), min(len(data), s.Max), uint64(1)<<(64-s.CutBits)
	for i := s.Min; i < end; i++ {
		hash = hash<<1 + table[data[i]]
		if hash < threshold {
			return i, data[:i], nil
		}
	}
	return end, data[:end], nil
}

// Compress returns a chunk as a zstd frame.
func Compress(chunk []byte) []byte { return encoder().EncodeAll(chunk, nil) }

// Decompress reverses Compress.
func Decompress(frame []byte) ([]byte, error) { return decoder().DecodeAll(frame, nil) }
