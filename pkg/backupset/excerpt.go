package backupset

// Takes one application out of a backup. An excerpt is a tar stream with an index of that application alone, and then
// its chunks in the order of their use, so the receiver needs no space for them.

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// ChunkSource has stored chunks.
type ChunkSource interface {
	// ReadChunk reads a chunk, and checks its name and its checksum.
	ReadChunk(name string) ([]byte, error)
}

// Extract decrypts the segments of a copy, and passes each to extract. keys are the cluster's present and former ones.
func (a Application) Extract(ctx context.Context, from ChunkSource, keys []Key, extract func(io.Reader) ([]string, error)) error {
	for _, s := range a.Segments {
		segment := &joined{from: from, names: s.Names, keys: keys}
		_, err := extract(segment)
		if err == nil {
			_, err = io.Copy(io.Discard, segment) // an excerpt cannot skip a chunk
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// entries are the chunks inside an archive, by name.
type entries map[string]*io.SectionReader

// ReadChunk implements ChunkSource.
func (e entries) ReadChunk(name string) ([]byte, error) {
	entry, ok := e[name]
	if !ok {
		return nil, fmt.Errorf("chunk %s is missing", name)
	}
	return ReadChunk(name, io.NewSectionReader(entry, 0, entry.Size()))
}

// OpenChunks returns the chunks of an archive that is in the directory beside. They are valid until it is closed.
func (x *Index) OpenChunks(archive *os.File, beside string) (ChunkSource, error) {
	if x.Folder != "" {
		return Directory(filepath.Join(beside, x.Folder)), nil
	}
	if _, err := archive.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	found := entries{}
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return found, nil
		}
		if err != nil {
			return nil, err
		}
		at, err := archive.Seek(0, io.SeekCurrent) // the reader has no buffer
		if err != nil {
			return nil, err
		}
		if name, isChunk := strings.CutPrefix(h.Name, ChunkPrefix); isChunk {
			found[name] = io.NewSectionReader(archive, at, h.Size)
		}
	}
}

// WriteExcerpt writes the excerpt of an application.
func (a Application) WriteExcerpt(w io.Writer, from ChunkSource) error {
	to := tar.NewWriter(w)
	add := func(name string, content []byte, err error) error {
		if err == nil {
			err = to.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))})
		}
		if err == nil {
			_, err = to.Write(content)
		}
		return err
	}
	index, err := json.Marshal(Index{Applications: []Application{a}})
	if err := add(IndexEntry, index, err); err != nil {
		return err
	}
	for _, name := range Chunks(a.Segments...) {
		stored, err := from.ReadChunk(name)
		if err := add(ChunkPrefix+name, stored, err); err != nil {
			return err
		}
	}
	return to.Close()
}

// ReadExcerpt reads the index of an excerpt, and returns the source of the chunks that follow.
func ReadExcerpt(r io.Reader) (*Index, ChunkSource, error) {
	e := excerpt{tar.NewReader(r)}
	if err := e.next(IndexEntry); err != nil {
		return nil, nil, err
	}
	x, err := DecodeIndex(e.archive)
	return x, e, err
}

type excerpt struct{ archive *tar.Reader }

func (e excerpt) next(name string) error {
	h, err := e.archive.Next()
	if err != nil {
		return fmt.Errorf("the upload ends before its entry %s: %v", name, err) //nolint:errorlint // io.EOF would end a segment
	}
	if h.Name != name {
		return fmt.Errorf("the upload has the entry %.80q instead of %s", h.Name, name)
	}
	return nil
}

// ReadChunk implements ChunkSource.
func (e excerpt) ReadChunk(name string) ([]byte, error) {
	if err := e.next(ChunkPrefix + name); err != nil {
		return nil, err
	}
	return ReadChunk(name, e.archive)
}
