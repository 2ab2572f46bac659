package peer

import (
	"io"
	"os"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"yr/pkg/checksum"
)

// Bulk answers with checksums. The bytes after the answer's header are cut into chunks, and a u32 checksum follows each
// chunk. An answer without bytes has one empty chunk. The reader acknowledges an answer of more than copySize bytes with
// one byte, and the sender holds the object until then.

const (
	chunkSize = 1 << 20
	// hashStep is how many bytes are hashed at a time, with the previous hash as the seed. It is part of the protocol.
	hashStep = copySize
	sumLen   = 4
)

// A chunkHash covers a request, the position and length of its answer, and the answer's bytes so far. It is XXH3, which
// is three times as fast as a CRC on processors without AVX-512.
type chunkHash uint64

func newChunkHash(request []byte, from, length int64) chunkHash {
	return chunkHash(xxh3.HashSeed(request, uint64(from<<32^length))) //nolint:gosec // only a seed
}

func (h *chunkHash) add(b []byte) {
	for step := range slices.Chunk(b, hashStep) {
		*h = chunkHash(xxh3.HashSeed(step, uint64(*h)))
	}
}

func (h *chunkHash) addFile(f *os.File, at, n int64) error {
	buf := copyBuffers.Get().(*[]byte)
	defer copyBuffers.Put(buf)
	for end := at + n; at < end; at += hashStep {
		step := (*buf)[:min(end-at, hashStep)]
		if err := readAt(f, step, at); err != nil {
			return err
		}
		h.add(step)
	}
	return nil
}

func (h *chunkHash) sum() uint32 { return uint32(*h) } //nolint:gosec // the low half

// sendChunks sends a header and n bytes of a file. When it succeeds, no socket refers to the file's pages any more.
// When it fails, the checksums make the reader reject pages that are reused afterwards.
func (p *Peers) sendChunks(sock *socket, header []byte, hash chunkHash, f *os.File, at, n int64) error {
	if n <= copySize {
		return sendOnlyChunk(sock, header, hash, f, at, n)
	}
	mapped, release := p.mappings.acquire(f)
	defer release()
	prefix := header // the header, and then the checksum of the previous chunk
	for end := at + n; at < end; at += chunkSize {
		size := min(end-at, chunkSize)
		if err := p.sendFile(sock, prefix, f, at, size); err != nil {
			return err
		}
		if end <= int64(len(mapped)) { // after sending, so that the reader works meanwhile
			hash.add(mapped[at : at+size])
		} else if err := hash.addFile(f, at, size); err != nil {
			return err
		}
		prefix = le.AppendUint32(prefix[:0], hash.sum())
	}
	if _, err := sock.Write(prefix); err != nil {
		return err
	}
	_ = sock.SetReadDeadline(time.Now().Add(p.pace.stall))
	_, err := io.ReadFull(sock, make([]byte, 1)) // the acknowledgement
	return err
}

// sendOnlyChunk copies a small answer to the socket with one system call.
func sendOnlyChunk(sock *socket, header []byte, hash chunkHash, f *os.File, at, n int64) error {
	buf := copyBuffers.Get().(*[]byte)
	defer copyBuffers.Put(buf)
	answer := (*buf)[:answerHeader+n]
	copy(answer, header)
	if err := readAt(f, answer[answerHeader:], at); err != nil {
		return err
	}
	hash.add(answer[answerHeader:])
	_, err := sock.Write(le.AppendUint32(answer, hash.sum()))
	return err
}

// receiveChunks reads the rest of a transfer. Only verified chunks count as done, so a retry repeats a damaged chunk.
func (t *transfer) receiveChunks(sock *socket) error {
	hash := newChunkHash(t.request, t.done, t.length)
	senderWaits := t.length-t.done > copySize
	for more := true; more; more = t.done < t.length {
		chunk := t.buf[t.done:min(t.length, t.done+chunkSize)]
		var sum [sumLen]byte
		if _, err := t.receive(sock, chunk); err != nil {
			return err
		}
		hash.add(chunk)
		if _, err := t.receive(sock, sum[:]); err != nil {
			return err
		}
		if err := checksum.Verify(hash.sum(), le.Uint32(sum[:])); err != nil {
			return err
		}
		t.done += int64(len(chunk))
	}
	if senderWaits {
		_ = sock.SetWriteDeadline(time.Now().Add(t.p.pace.stall))
		_, _ = sock.Write([]byte{0}) // the bytes are verified; the next request finds a broken connection
	}
	return nil
}
