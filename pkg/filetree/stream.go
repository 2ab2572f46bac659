// Package filetree copies a tree of files that programs are writing, with a consistent state of each SQLite database.
//
// A copy is a series of segments, and a segment is a tar archive of neighboring files. Its ID is a digest of the files'
// names, inodes and times. The sender does not send a segment whose ID the receiver knows, and on most file systems
// does not read it either.
package filetree

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// A frame of the stream has one of these kinds, a length of four bytes, and a payload.
const (
	dataFrame      = 'd' // a part of a segment
	endFrame       = 'e' // ends a segment, and has its ID
	unchangedFrame = 'u' // the ID of a known segment
	warningFrame   = 'w' // a sentence about a file that is not copied exactly
	lastFrame      = 'z'
)

var errCutShort = errors.New("the copy of the files was cut short")

// frameWriter keeps its first error, as bufio.Writer does.
type frameWriter struct{ to *bufio.Writer }

func (f frameWriter) frame(kind byte, payload []byte) error {
	_, _ = f.to.Write(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(payload)))) //nolint:gosec // a buffer's length
	_, err := f.to.Write(payload)
	return err
}

func (f frameWriter) Write(p []byte) (int, error) { return len(p), f.frame(dataFrame, p) }

// frameReader reads the payloads of consecutive data frames.
type frameReader struct {
	from    io.Reader
	kind    byte
	payload bytes.Buffer
}

func (f *frameReader) next() error {
	var head [5]byte
	f.payload.Reset()
	_, err := io.ReadFull(f.from, head[:])
	if err == nil {
		f.kind = head[0]
		_, err = io.CopyN(&f.payload, f.from, int64(binary.BigEndian.Uint32(head[1:])))
	}
	if errors.Is(err, io.EOF) {
		return errCutShort
	}
	return err
}

func (f *frameReader) Read(p []byte) (int, error) {
	for f.kind == dataFrame && f.payload.Len() == 0 {
		if err := f.next(); err != nil {
			return 0, err
		}
	}
	if f.kind != dataFrame {
		return 0, io.EOF
	}
	return f.payload.Read(p)
}

// Segment is what a receiver remembers of a segment.
type Segment struct {
	ID    string   `json:"id,omitempty"` // empty if the segment must be read again next time
	Names []string `json:"names"`        // of the chunks or files that the receiver has made of it
}

// IDs returns the IDs of the segments that have one.
func IDs(segments []Segment) (ids []string) {
	for _, s := range segments {
		if s.ID != "" {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// Copy is the result of Receive.
type Copy struct {
	Segments []Segment `json:"segments,omitempty"`
	Warnings []string  `json:"warnings,omitempty"` // name the files that are not copied exactly
}

// Receive reads the output of Send. store reads a new segment to its end, and returns its Names. After an error, the
// result has the segments that were complete.
func Receive(r io.Reader, known []Segment, store func(io.Reader) ([]string, error)) (c Copy, _ error) {
	byID, frames := map[string]Segment{}, &frameReader{from: r}
	for _, s := range known {
		byID[s.ID] = s
	}
	for {
		if err := frames.next(); err != nil {
			return c, err
		}
		switch frames.kind {
		case dataFrame, endFrame:
			names, err := store(frames)
			if err != nil {
				return c, err
			}
			c.Segments = append(c.Segments, Segment{frames.payload.String(), names})
		case unchangedFrame:
			c.Segments = append(c.Segments, byID[frames.payload.String()])
		case warningFrame:
			c.Warnings = append(c.Warnings, frames.payload.String())
		case lastFrame:
			return c, nil
		default:
			return c, fmt.Errorf("the copy has a frame of the unknown kind %q; upgrade this node", frames.kind)
		}
	}
}
