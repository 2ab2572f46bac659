// Package backupset stores the lasting folders of backups as encrypted chunks. A single backup has its chunks among the
// entries of its archive. A set of backups in a directory or bucket shares one folder of chunks.
//
// Only the content of a chunk needs a key, so a client can store, verify and prune backups.
package backupset

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"yr/pkg/filetree"
	"yr/pkg/yr"
)

// Entries of a backup's archive. master/backup has the others.
const (
	FormatEntry = "yr-backup-1" // first and empty
	IndexEntry  = "lasting"     // an Index as JSON
	ChunkPrefix = "chunks/"     // followed by a chunk's name
	EndEntry    = "end"
)

// MaxIndexBytes limits an Index and a Base as JSON.
const MaxIndexBytes = 256 << 20

// IncompleteAdvice says how to get a complete backup again.
const IncompleteAdvice = "start the node or correct the file that is named; if the node is lost for good, " +
	"restore its applications on another with `yr apps restore --to`, or remove them"

// Index lists the lasting folders of a backup.
type Index struct {
	Folder       string        `json:"folder,omitempty"` // has the chunks, beside the archive; empty if the archive has them
	Applications []Application `json:"applications"`
}

// Application is the copy of one application's lasting folders. The names of its segments are those of chunks.
type Application struct {
	Tenant yr.Tenant `json:"tenant"`
	Name   string    `json:"name"`
	Node   yr.Node   `json:"node"`           // had the folders
	Taken  time.Time `json:"taken,omitzero"` // zero if there is no copy
	Key    string    `json:"key"`            // the ID of the copy's key
	filetree.Copy

	// Failure says why this backup made no copy. The copy is then that of an earlier backup, if there is one.
	Failure string `json:"failure,omitempty"`
	// Partial has the segments from before the failure, so that the next backup gets further.
	Partial []filetree.Segment `json:"partial,omitempty"`
}

func (a Application) String() string {
	if a.Tenant == yr.DefaultTenant {
		return "application " + a.Name
	}
	return fmt.Sprintf("application %s of tenant %s", a.Name, a.Tenant)
}

// Known returns the segments that the next backup can reuse.
func (a Application) Known() []filetree.Segment { return slices.Concat(a.Segments, a.Partial) }

// Find returns the copy of an application, or the zero value.
func (x *Index) Find(tenant yr.Tenant, name string) Application {
	for _, a := range x.Applications {
		if a.Tenant == tenant && a.Name == name {
			return a
		}
	}
	return Application{}
}

// Incomplete returns the number of applications of which the backup lacks any present file. x may be nil.
func (x *Index) Incomplete() (count int) {
	if x == nil {
		return 0
	}
	for _, a := range x.Applications {
		if a.Taken.IsZero() || a.Failure != "" || len(a.Warnings) > 0 {
			count++
		}
	}
	return count
}

// Failures has a sentence for each application whose present files the backup lacks.
func (x *Index) Failures() (all []string) {
	for _, a := range x.Applications {
		switch {
		case a.Taken.IsZero():
			all = append(all, fmt.Sprintf("the backup LACKS the lasting folders of %v: %s", a, a.Failure))
		case a.Failure != "":
			all = append(all, fmt.Sprintf("the backup has only an OLD copy of the lasting folders of %v, from %s: %s",
				a, a.Taken.Format(time.RFC3339), a.Failure))
		}
	}
	return all
}

// Warnings has the Failures, and the warnings about single files. x is nil for a backup without an index.
func (x *Index) Warnings() []string {
	if x == nil {
		return []string{"the backup has no lasting folders of applications, because a master older than 0.5.0 took it"}
	}
	all := x.Failures()
	for _, a := range x.Applications {
		for _, warning := range a.Warnings {
			all = append(all, fmt.Sprintf("%v: %s", a, warning))
		}
	}
	return all
}

// Chunks returns the names of the chunks of segments, in their order.
func Chunks(segments ...filetree.Segment) (names []string) {
	for _, s := range segments {
		names = append(names, s.Names...)
	}
	return names
}

// DecodeIndex reads the content of IndexEntry.
func DecodeIndex(r io.Reader) (*Index, error) {
	x := new(Index)
	return x, json.NewDecoder(io.LimitReader(r, MaxIndexBytes)).Decode(x)
}

// FindIndex returns the index of a backup, or nil if it has none or is no backup. It seeks if r can.
func FindIndex(r io.Reader) (*Index, error) {
	archive := tar.NewReader(r)
	h, err := archive.Next()
	if errors.Is(err, tar.ErrHeader) || err == nil && h.Name != FormatEntry {
		return nil, nil
	}
	for ; err == nil; h, err = archive.Next() {
		switch h.Name {
		case IndexEntry:
			return DecodeIndex(archive)
		case EndEntry:
			return nil, nil
		}
	}
	return nil, err
}

// Base tells the leader what the receiver of a backup has already. The zero value asks for a self-contained backup.
type Base struct {
	Index           // of the previous backup, without what needs a missing chunk
	Stored []string `json:"stored"` // the names of the chunks in Folder
}
