package backupset

// Adds a backup to a set, and removes the chunks that no backup needs. The archives are the only record of which chunks
// are needed. An archive appears after its chunks, and is deleted before them.

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/pkg/filetree"
)

const (
	// NameLayout is the layout of the time that follows Set.Prefix in the name of an archive.
	NameLayout = "20060102T150405Z.tar"

	parallelPuts    = 8
	minArchiveBytes = 2048 // a shorter file is no backup. In a longer one, an early end is a failure to read it
)

var archiveName = regexp.MustCompile(`^yr-(.*)-\d{8}T\d{6}Z\.tar$`)

// Set is the backups that share a folder of chunks. It has one writer at a time.
type Set struct {
	Storage Storage
	Name    string
	// IsWriter reports whether the caller still is that writer. It is nil if the caller holds a lock.
	IsWriter func() bool
}

// Prefix begins the names of the archives.
func (s Set) Prefix() string { return "yr-" + s.Name + "-" }

// Archive returns the name of the archive of a time.
func (s Set) Archive(taken time.Time) string { return s.Prefix() + taken.UTC().Format(NameLayout) }

// Times returns the times of the stored backups, oldest first. It skips times in the future, which would otherwise
// delay new backups and displace them.
func (s Set) Times(ctx context.Context, now time.Time) (taken []time.Time, err error) {
	names, err := s.Storage.List(ctx, s.Prefix())
	for _, name := range names {
		if at, err := time.Parse(NameLayout, strings.TrimPrefix(name, s.Prefix())); err == nil && !at.After(now) {
			taken = append(taken, at)
		}
	}
	slices.SortFunc(taken, time.Time.Compare)
	return taken, err
}

// Survey says how complete the newest backups of a set are.
type Survey struct {
	Newest       *Index    // nil if there is no backup, or the newest has no index
	LastComplete time.Time // zero if no backup is complete
}

// Survey reads the indexes of the backups that Times has returned, back to the last complete one. The error names the
// backups that could not be read, and the result is then that of the others.
func (s Set) Survey(ctx context.Context, taken []time.Time) (found Survey, unread error) {
	for i, at := range slices.Backward(taken) {
		x, err := s.index(ctx, s.Archive(at))
		if err != nil {
			unread = errors.Join(unread, fmt.Errorf("%s cannot be read: %w", s.Archive(at), err))
			continue
		}
		if i == len(taken)-1 {
			found.Newest = x
		}
		if x != nil && x.Incomplete() == 0 {
			found.LastComplete = at
			break
		}
	}
	return found, unread
}

// Folder returns the name of the folder of chunks.
func (s Set) Folder() string { return "lasting-" + s.Name }

func (s Set) checkWriter() error {
	if s.IsWriter != nil && !s.IsWriter() {
		return errors.New("another master has taken over the backups")
	}
	return nil
}

// Write writes the archive of a backup, with the chunks that a base lacks.
type Write func(context.Context, io.Writer, Base) error

// Added describes a new backup.
type Added struct {
	Index *Index
	Bytes int64 // of the archive's entries and the new chunks
}

// Add stores a backup.
func (s Set) Add(ctx context.Context, taken time.Time, write Write) (added Added, _ error) {
	_ = s.Storage.Sweep(ctx, s.Prefix()) // a bucket may forbid it, which must not stop backups
	base, err := s.base(ctx, s.Archive(taken))
	if err != nil {
		return added, err
	}
	err = s.Storage.Put(ctx, s.Archive(taken), func(archive io.Writer) error {
		r, w := io.Pipe()
		group, running := errgroup.WithContext(ctx)
		group.SetLimit(2 + parallelPuts)
		defer context.AfterFunc(running, func() { _ = r.Close() })()
		group.Go(func() error {
			if err := write(running, w, base); err != nil {
				return err
			}
			return w.Close()
		})
		group.Go(func() error {
			return added.separate(r, archive, func(name string, stored []byte) {
				group.Go(func() error { return s.Storage.PutBytes(running, path.Join(s.Folder(), name), stored) })
			})
		})
		if err := group.Wait(); err != nil {
			return err
		}
		return s.checkComplete(ctx, added.Index)
	})
	return added, err
}

// separate copies an archive without its chunks, and passes those to put.
func (a *Added) separate(r io.Reader, w io.Writer, put func(name string, stored []byte)) error {
	from, to := tar.NewReader(r), tar.NewWriter(w)
	for {
		h, err := from.Next()
		if errors.Is(err, io.EOF) {
			return to.Close()
		}
		if err != nil {
			return err
		}
		a.Bytes += h.Size
		if name, isChunk := strings.CutPrefix(h.Name, ChunkPrefix); isChunk && name != guardName {
			stored, err := ReadChunk(name, from)
			if err != nil {
				return err
			}
			put(name, stored)
			continue
		}
		err = to.WriteHeader(h)
		if err == nil && h.Name == IndexEntry {
			a.Index, err = DecodeIndex(io.TeeReader(from, to))
		}
		if err == nil {
			_, err = io.Copy(to, from) //nolint:gosec // the archive is not compressed
		}
		if err != nil {
			return err
		}
	}
}

// chunkSet has names of chunks.
type chunkSet map[string]bool

func (c chunkSet) lacksPartOf(s filetree.Segment) bool {
	return slices.ContainsFunc(s.Names, func(name string) bool { return !c[name] })
}

// stored returns the chunks that can be read. The next backup stores the others again.
func (s Set) stored(ctx context.Context) (chunkSet, error) {
	return chunksOf(s.Storage.ListReadable(ctx, s.Folder()+"/"))
}

func chunksOf(names []string, err error) (chunkSet, error) {
	stored := chunkSet{}
	for _, name := range names {
		stored[path.Base(name)] = true
	}
	return stored, err
}

// Lacking returns the applications of a backup that need a chunk which is missing or archived. It reads no chunk.
func (s Set) Lacking(ctx context.Context, x *Index) (lacking []Application, _ error) {
	if x == nil || len(x.Applications) == 0 {
		return nil, nil
	}
	stored, err := s.stored(ctx)
	if err != nil {
		return nil, err
	}
	for _, a := range x.Applications {
		if slices.ContainsFunc(a.Segments, stored.lacksPartOf) {
			lacking = append(lacking, a)
		}
	}
	return lacking, nil
}

func (s Set) checkComplete(ctx context.Context, x *Index) error {
	if x == nil || len(x.Applications) == 0 {
		return nil
	}
	lacking, err := s.Lacking(ctx, x)
	if err != nil {
		return err
	}
	if len(lacking) > 0 {
		return fmt.Errorf("chunks of %v were deleted or archived in %s during the backup; try again", lacking[0], s.Folder())
	}
	return s.checkWriter()
}

// base describes the chunks, and the newest readable backup before the archive next.
func (s Set) base(ctx context.Context, next string) (b Base, _ error) {
	stored, err := s.stored(ctx)
	b.Folder, b.Stored = s.Folder(), slices.Collect(maps.Keys(stored))
	if err != nil || len(stored) == 0 {
		return b, err
	}
	names, err := s.Storage.List(ctx, s.Prefix())
	slices.Sort(names)
	earlier, _ := slices.BinarySearch(names, next)
	for _, name := range slices.Backward(names[:earlier]) {
		if x, err := s.index(ctx, name); err == nil && x != nil { // Prune reports an unreadable archive
			b.Applications = x.Applications
			break
		}
	}
	for i := range b.Applications {
		a := &b.Applications[i]
		if slices.ContainsFunc(a.Segments, stored.lacksPartOf) {
			a.Partial = a.Known()
			a.Copy, a.Taken = filetree.Copy{}, time.Time{}
		}
		a.Partial = slices.DeleteFunc(a.Partial, stored.lacksPartOf)
	}
	return b, err
}

func (s Set) index(ctx context.Context, name string) (*Index, error) {
	file, err := s.Storage.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if size, err := file.Seek(0, io.SeekEnd); err != nil || size < minArchiveBytes {
		return nil, err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	return FindIndex(file)
}

// Prune removes the chunks that no archive in the storage needs. An archive that was renamed keeps its chunks.
func (s Set) Prune(ctx context.Context) error {
	unused, err := chunksOf(s.Storage.List(ctx, s.Folder()+"/"))
	if err != nil || len(unused) == 0 {
		return err
	}
	names, err := s.Storage.List(ctx, "")
	if err != nil {
		return err
	}
	for _, name := range names {
		needed, err := s.neededBy(ctx, name)
		if err != nil {
			return fmt.Errorf("unused chunks stay in %s until %s can be read or is removed: %w", s.Folder(), name, err)
		}
		for _, chunk := range needed {
			delete(unused, chunk)
		}
	}
	for chunk := range unused {
		if err := s.checkWriter(); err != nil {
			return err
		}
		if err := s.Storage.Remove(ctx, path.Join(s.Folder(), chunk)); err != nil {
			return err
		}
	}
	return nil
}

// neededBy returns the chunks of this set that any file in the storage needs.
func (s Set) neededBy(ctx context.Context, name string) (chunks []string, _ error) {
	match := archiveName.FindStringSubmatch(name)
	isOfOtherSet, isUnfinished := match != nil && match[1] != s.Name, strings.HasPrefix(name, ".")
	if isOfOtherSet || isUnfinished {
		return nil, nil
	}
	x, err := s.index(ctx, name)
	if isOfOtherUser := match == nil && errors.Is(err, fs.ErrPermission); isOfOtherUser {
		return nil, nil
	}
	if err != nil || x == nil || x.Folder != s.Folder() {
		return nil, err
	}
	for _, a := range x.Applications {
		chunks = append(chunks, Chunks(a.Known()...)...)
	}
	return chunks, nil
}
