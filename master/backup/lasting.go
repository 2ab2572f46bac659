package backup

// The lasting folders of a backup. A restore has no token, so it only copies their encrypted chunks and their index into
// the data directory. The next start unpacks them (workloads/applications/restore.go).

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"yr/pkg/backupset"
	"yr/pkg/datadir"
	"yr/pkg/disk"
	"yr/pkg/filetree"
	"yr/pkg/yr"
)

// Lasting says how to read the lasting folders of a backup.
type Lasting struct {
	Beside string // the directory of the archive, in which a shared folder of chunks is expected
	Skip   bool   // neither check nor restore the folders
}

func (a *archiveWriter) addChunk(name string, stored []byte) error {
	if _, err := a.begin(backupset.ChunkPrefix+name, int64(len(stored))); err != nil {
		return err
	}
	_, err := a.tar.Write(stored) // not part of the archive's checksum, because a receiver may take it out
	return err
}

func (a *archiveWriter) addLasting(ctx context.Context, s *Source) error {
	if deadline, ok := ctx.Deadline(); ok { // large folders must not keep the rest from being backed up
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/4*3)
		defer cancel()
	}
	index, err := s.Lasting(ctx, a.addChunk)
	if err != nil {
		return err
	}
	text, err := json.Marshal(index)
	if err != nil {
		return err
	}
	if len(text) > backupset.MaxIndexBytes {
		return yr.E("back up", yr.ParamInvalid, "the index of the lasting folders exceeds %d MiB; declare fewer files as lasting",
			backupset.MaxIndexBytes>>20)
	}
	return a.addText(backupset.IndexEntry, string(text))
}

// chunkReader checks the chunks of a backup.
type chunkReader struct {
	Lasting
	target  string           // the directory that gets them; empty if they are only checked
	checked map[string]error // by name; nil for an intact chunk
}

func (l Lasting) reader(target string) *chunkReader {
	return &chunkReader{Lasting: l, target: target, checked: map[string]error{}}
}

func (c *chunkReader) readEntry(name string, content io.Reader) error {
	if c.Skip {
		return nil
	}
	stored, damage := backupset.ReadChunk(name, content)
	return c.add(name, stored, damage)
}

func (c *chunkReader) add(name string, stored []byte, damage error) error {
	c.checked[name] = damage
	if isWanted := c.target != "" && damage == nil; !isWanted {
		return nil
	}
	return os.WriteFile(filepath.Join(c.target, name), stored, 0o600)
}

// complete reads the chunks that are beside the archive, and fails if an application lacks one.
func (c *chunkReader) complete(ctx context.Context, index *backupset.Index) error {
	if c.Skip || index == nil {
		return nil
	}
	folder := backupset.Directory(filepath.Join(c.Beside, index.Folder))
	var failures []error
	for _, a := range index.Applications {
		var damages []error
		for _, name := range backupset.Chunks(a.Segments...) {
			if _, seen := c.checked[name]; !seen {
				stored, damage := folder.ReadChunk(name)
				if err := errors.Join(c.add(name, stored, damage), ctx.Err()); err != nil {
					return err
				}
			}
			if damage := c.checked[name]; damage != nil {
				damages = append(damages, damage)
			}
		}
		if len(damages) > 0 {
			failures = append(failures, fmt.Errorf("the lasting folders of %v lack %d of their chunks: %w",
				a, len(damages), damages[0]))
		}
	}
	if len(failures) == 0 {
		return nil
	}
	advice := "Use another backup"
	if index.Folder != "" {
		advice = fmt.Sprintf("This backup needs the folder %s, so copy that with it. No rule of a bucket may remove or "+
			"archive its files. Delete a damaged chunk, and the next backup stores it again", folder)
	}
	return yr.E("read the backup", yr.ParamInvalid, "%v\n%s. `yr restore --skip-lasting` restores everything else",
		errors.Join(failures...), advice)
}

// prepareChunks returns a reader that fills the folder for restored chunks in a data directory.
func prepareChunks(dir string, l Lasting) (*chunkReader, error) {
	target := filepath.Join(dir, datadir.RestoredDir)
	return l.reader(target), errors.Join(os.RemoveAll(target), disk.MakeDir(target))
}

// finish is like complete, and stores the index. The start reports the applications of which that has no copy.
func (c *chunkReader) finish(ctx context.Context, index *backupset.Index) error {
	if err := c.complete(ctx, index); err != nil {
		return err
	}
	if index == nil || c.Skip {
		index = &backupset.Index{}
	}
	text, err := json.Marshal(index)
	if err == nil {
		err = c.add(backupset.IndexEntry, text, nil)
	}
	if err != nil {
		return err
	}
	return filetree.Sync(c.target)
}
