package engine

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"yr/pkg/disk"
)

// raft-wal writes a checksum after each batch of entries, but verifies only the last batch, and takes any invalid
// frame for the end of the log. So the segments are verified here before raft-wal opens them.
//
// A segment is a header and frames, aligned to 8 bytes. A frame begins with its type, three zeros and a length.
// A commit frame ends a batch: instead of a length it has the CRC-32C of all bytes since the previous commit frame.
const (
	segmentHeaderBytes = 32
	frameHeaderBytes   = 8
	scanBytes          = 64 << 10
)

// verifyLog checks that the segments hold everything that was synced. It erases a torn last write, and finishes an
// interrupted rotation.
func verifyLog(dir string, files types.VFS, meta *logStateStore) error {
	state := meta.state
	for _, info := range state.Segments.Segments {
		name := segment.FileName(info)
		path, sealed := filepath.Join(dir, name), !info.SealTime.IsZero()
		needed := state.Synced
		if sealed {
			needed = info.MaxIndex
		}
		f, err := files.OpenWriter(dir, name)
		switch {
		case missing(err) && needed < info.BaseIndex:
			continue // the voter stopped before it made the file
		case missing(err):
			return disk.Damaged(path, "it is missing, and held the entries %d to %d", info.BaseIndex, needed)
		case err != nil:
			return err
		}
		intact, err := readBatches(f)
		if err == nil {
			err = verifySegment(f, path, intact, info.BaseIndex, needed, sealed)
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		if !sealed && intact.indexStart != 0 {
			return meta.CommitState(withSealedTail(state.Segments, intact))
		}
	}
	return nil
}

// withSealedTail marks the last segment as sealed, and adds an empty one, whose file raft-wal creates. raft-wal seals the
// file before it changes the metadata. After a crash in between, it would refuse every further entry.
func withSealedTail(state types.PersistentState, intact intactPrefix) types.PersistentState {
	segments := slices.Clone(state.Segments)
	tail := &segments[len(segments)-1]
	next, now := tail.BaseIndex+intact.entries, time.Now()
	tail.MaxIndex, tail.IndexStart, tail.SealTime = next-1, intact.indexStart, now
	empty := types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: next, MinIndex: next, SizeLimit: tail.SizeLimit, Codec: tail.Codec, CreateTime: now,
	}
	return types.PersistentState{NextSegmentID: empty.ID + 1, Segments: append(segments, empty)}
}

// verifySegment checks that a segment whose first index is base has its entries up to needed.
func verifySegment(f types.WritableFile, path string, intact intactPrefix, base, needed uint64, sealed bool) error {
	next := base + intact.entries
	switch {
	case next <= needed:
		return disk.Damaged(path, "it is intact only up to byte %d, so the entries %d to %d are lost", intact.bytes, next, needed)
	case sealed && intact.indexStart == 0:
		return disk.Damaged(path, "its index at byte %d is invalid", intact.bytes)
	case sealed:
		return nil
	}
	// A batch is written after the previous batch was synced. So a torn write is never followed by a whole batch.
	end, wholeBatch, err := scanRemainder(f, intact.bytes)
	if err != nil {
		return err
	}
	if wholeBatch {
		return disk.Damaged(path, "the entry %d at byte %d is invalid, and later entries follow it", next, intact.bytes)
	}
	// Shorter batches would leave a part of the torn write behind them, which raft-wal could read as frames.
	if _, err := f.WriteAt(make([]byte, end-intact.bytes), intact.bytes); err != nil {
		return err
	}
	return f.Sync() // the last batch may be whole in the page cache alone
}

// intactPrefix describes the batches of a segment before the first invalid one.
type intactPrefix struct {
	bytes      int64
	entries    uint64
	indexStart uint64 // the offset of the index, which seals the segment; 0 if it is not among them
}

func readBatches(f io.ReaderAt) (intact intactPrefix, err error) {
	r := bufio.NewReaderSize(io.NewSectionReader(f, 0, math.MaxInt64), scanBytes)
	var (
		read intactPrefix
		sum  uint32
	)
	for size := int64(segmentHeaderBytes); ; {
		for read.bytes += size; size > 0 && err == nil; {
			var b []byte
			b, err = r.Peek(int(min(size, scanBytes)))
			sum, size = crc32.Update(sum, castagnoli, b), size-int64(len(b))
			_, _ = r.Discard(len(b)) // the bytes are in the buffer
		}
		var header []byte
		if err == nil {
			header, err = r.Peek(frameHeaderBytes)
		}
		if errors.Is(err, io.EOF) {
			return intact, nil
		}
		if err != nil {
			return intact, err
		}
		kind, value := binary.LittleEndian.Uint32(header), binary.LittleEndian.Uint32(header[4:])
		size = frameHeaderBytes + (int64(value)+7)&^7
		switch {
		case kind == uint32(segment.FrameEntry):
			read.entries++
		case kind == uint32(segment.FrameIndex):
			read.indexStart = uint64(read.bytes) + frameHeaderBytes //nolint:gosec // an offset
		case kind == uint32(segment.FrameCommit) && value == sum:
			_, _ = r.Discard(frameHeaderBytes)
			read.bytes += frameHeaderBytes
			intact, sum, size = read, 0, 0
		default:
			return intact, nil
		}
	}
}

// scanRemainder reads a segment from an offset on. It returns where its last bytes that are not zero end, and whether
// it found two commit frames with a valid batch between them.
func scanRemainder(f io.ReaderAt, from int64) (end int64, wholeBatch bool, err error) {
	chunk, zeros := make([]byte, scanBytes), make([]byte, scanBytes)
	var (
		sum     uint32
		inBatch bool  // a commit frame was seen
		length  int64 // of the batch so far
	)
	end = from
	for at := from; ; at += scanBytes {
		n, err := f.ReadAt(chunk, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, false, err
		}
		b := chunk[:n]
		if !bytes.Equal(b, zeros[:n]) {
			end = at + int64(len(bytes.TrimRight(b, "\x00")))
			for len(b) >= frameHeaderBytes {
				frame := b[:frameHeaderBytes]
				b = b[frameHeaderBytes:]
				if binary.LittleEndian.Uint32(frame) != uint32(segment.FrameCommit) {
					sum, length = crc32.Update(sum, castagnoli, frame), length+frameHeaderBytes
					continue
				}
				if inBatch && length > 0 && binary.LittleEndian.Uint32(frame[4:]) == sum {
					return end, true, nil
				}
				inBatch, sum, length = true, 0, 0
			}
		} else if inBatch {
			sum, length = crc32.Update(sum, castagnoli, b), length+int64(n)
		}
		if n < scanBytes {
			return end, false, nil
		}
	}
}
