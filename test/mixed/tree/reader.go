package tree

// This file reads a journal while it grows.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
)

// Reader follows a journal. A read can end within a line, because a single write becomes visible page by page.
type Reader struct {
	Journal    io.Reader
	incomplete []byte // the last line, until its end has been read
}

// NewEntries returns the complete lines that have been appended.
func (r *Reader) NewEntries() ([]Entry, error) {
	appended, err := io.ReadAll(r.Journal)
	if err != nil {
		return nil, err
	}
	lines := bytes.Split(slices.Concat(r.incomplete, appended), []byte("\n"))
	lines, r.incomplete = lines[:len(lines)-1], lines[len(lines)-1]
	entries := make([]Entry, len(lines))
	for i, line := range lines {
		if err := json.Unmarshal(line, &entries[i]); err != nil {
			return nil, fmt.Errorf("read the line %q: %w", line, err)
		}
	}
	return entries, nil
}
