package chunks

// A stream is cut by pkg/chunking. The list of the chunks' checksums is stored in the same way, until a single checksum
// remains.

import (
	"bytes"
	"context"
	"crypto/sha256"
	"io"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"yr/pkg/chunking"
	"yr/pkg/durable"
	"yr/pkg/yr"
)

const (
	minChunk = 32 << 10
	maxChunk = 192 << 10
	cutBits  = 15 // a chunk ends on average 2^cutBits bytes after minChunk

	maxWrites     = durable.MaxTxn / 2 // of a transaction; even, so that a chunk and its index entry stay together
	flushBytes    = durable.MaxTxnBytes - 2*maxChunk
	parallelReads = 16
)

// Stream identifies a stream in its set.
type Stream struct {
	Root  []byte `json:"root"`  // the checksum of a chunk
	Depth int    `json:"depth"` // the levels of lists; 0: Root is the only chunk
	Size  int64  `json:"size"`  // in bytes, compressed
}

// Store adds the chunks of a stream that the set lacks. It fails if the stream's Size would exceed maxBytes.
func (w *Writer) Store(ctx context.Context, content io.Reader, maxBytes int64) (_ *Stream, err error) {
	if w.sizes, err = w.set.index(ctx); err != nil {
		return nil, err
	}
	for stream := (&Stream{}); ; stream.Depth++ {
		var list []byte
		scanner := chunking.Sizes{Min: minChunk, Max: maxChunk, CutBits: cutBits}.Scan(content)
		for scanner.Scan() {
			sum := sha256.Sum256(scanner.Bytes())
			if err := w.add(ctx, sum, scanner.Bytes()); err != nil {
				return nil, err
			}
			list, stream.Size = append(list, sum[:]...), stream.Size+w.sizes[sum]
			if stream.Size > maxBytes {
				return nil, yr.E("store files", yr.ParamInvalid, "they exceed %d MB when compressed; delete some", maxBytes>>20)
			}
		}
		if err := scanner.Err(); err != nil {
			return nil, err
		}
		if len(list) <= sha256.Size {
			stream.Root = list
			return stream, w.flush(ctx)
		}
		content = bytes.NewReader(list)
	}
}

func (w *Writer) add(ctx context.Context, sum checksum, chunk []byte) error {
	if _, stored := w.sizes[sum]; stored {
		return ctx.Err()
	}
	frame := chunking.Compress(chunk)
	w.sizes[sum] = int64(len(frame))
	w.Added += int64(len(frame))
	w.pendingBytes += len(frame)
	w.pending = append(w.pending, durable.Write{Key: w.set.key(chunkPart, sum), Value: frame},
		durable.Write{Key: w.set.key(indexPart, sum), Value: []byte(strconv.Itoa(len(frame)))})
	if w.pendingBytes < flushBytes && len(w.pending) < maxWrites {
		return nil
	}
	return w.flush(ctx)
}

func (w *Writer) flush(ctx context.Context) error {
	_, err := w.Apply(ctx, durable.Txn{Do: w.pending})
	w.pending, w.pendingBytes = nil, 0
	return err
}

// Read writes a stream, and verifies it.
func (s Set) Read(ctx context.Context, stream *Stream, to io.Writer) error {
	list, err := s.resolve(ctx, stream, func(checksum) {})
	if err != nil {
		return err
	}
	return s.readAll(ctx, list, to)
}

// resolve returns the checksums of a stream's content. It visits those, and the checksums of the lists.
func (s Set) resolve(ctx context.Context, stream *Stream, visit func(checksum)) ([]checksum, error) {
	for text, depth := stream.Root, stream.Depth; ; depth-- {
		var list []checksum
		for ; len(text) >= sha256.Size; text = text[sha256.Size:] {
			list = append(list, checksum(text))
			visit(checksum(text))
		}
		if depth <= 0 {
			return list, nil
		}
		var next bytes.Buffer
		if err := s.readAll(ctx, list, &next); err != nil {
			return nil, err
		}
		text = next.Bytes()
	}
}

func (s Set) readAll(ctx context.Context, list []checksum, to io.Writer) error {
	for some := range slices.Chunk(list, parallelReads) {
		var reads errgroup.Group
		contents := make([][]byte, len(some))
		for i, sum := range some {
			reads.Go(func() (err error) {
				contents[i], err = s.readChunk(ctx, sum)
				return err
			})
		}
		if err := reads.Wait(); err != nil {
			return err
		}
		if _, err := to.Write(slices.Concat(contents...)); err != nil {
			return err
		}
	}
	return nil
}

func (s Set) readChunk(ctx context.Context, sum checksum) ([]byte, error) {
	stored, _, err := s.get(ctx, s.key(chunkPart, sum))
	if err != nil {
		return nil, err
	}
	chunk, err := chunking.Decompress(stored.Value)
	if err != nil || sha256.Sum256(chunk) != sum {
		return nil, yr.E("read stored files", yr.DiskFailed,
			"the record %s is missing or damaged; try again, and if that fails restore a backup", s.key(chunkPart, sum))
	}
	return chunk, nil
}
