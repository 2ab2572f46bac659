package layer

// Kept layers are the disks of sandboxes. Each has a random name, and stays until Remove.

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"yr/pkg/disk"
	"yr/pkg/retry"
	"yr/pkg/space"
	"yr/pkg/userns"
	"yr/pkg/yr"
)

// Facts about a kept layer are the targets of symbolic links in its directory. Unlike a file, a link is never empty
// after a power failure.
const (
	ownerFact    = "owner"    // TENANT/SANDBOX
	imageFact    = "image"    // the digest
	reservedFact = "reserved" // exists if the whole volume is allocated
	sizeFact     = "size"     // in bytes, at the last Sync, unless the kernel bounds the layer
)

// MinMB is the size of the smallest layer.
const MinMB = 8

func readFact(dir, fact string) string {
	value, _ := os.Readlink(filepath.Join(dir, fact))
	return value
}

func writeFact(dir, fact, value string) error { return os.Symlink(value, filepath.Join(dir, fact)) }

// CheckSize fails unless a node whose limit is maxMB offers a layer of this size. Both may be 0.
func CheckSize(sizeMB, maxMB int64) error {
	if sizeMB != 0 && (sizeMB < MinMB || sizeMB > 1<<30 || maxMB > 0 && sizeMB > maxMB) {
		return yr.E("container", yr.ParamInvalid,
			"a disk of %d MB is not offered; ask for at least %d and at most values.containers.disk_mb (%d)", sizeMB, MinMB, maxMB)
	}
	return nil
}

// Dir returns the directory of a kept layer.
func (s *Store) Dir(name string) string { return filepath.Join(s.opt.Dir, name) }

// Owner returns the owner of a kept layer, or "" if there is no such layer.
func (s *Store) Owner(name string) string { return readFact(s.Dir(name), ownerFact) }

// Image returns the digest of the image with which a kept layer was used.
func (s *Store) Image(name string) string { return readFact(s.Dir(name), imageFact) }

// List returns the owners of the kept layers, by name.
func (s *Store) List() map[string]string {
	owners := map[string]string{}
	entries, _ := os.ReadDir(s.opt.Dir)
	for _, e := range entries {
		if owner := s.Owner(e.Name()); owner != "" {
			owners[e.Name()] = owner
		}
	}
	return owners
}

// Create makes an empty kept layer. A size of 0 is the node's default. With reserve, a volume is allocated in full.
func (s *Store) Create(owner string, sizeMB int64, reserve bool) (name string, err error) {
	if err := CheckSize(sizeMB, s.opt.DefaultMB); err != nil {
		return "", err
	}
	if err := s.opt.Space.AdmitFiles(MinMB << 20); err != nil {
		return "", err
	}
	if sizeMB == 0 {
		sizeMB = s.opt.DefaultMB
	}
	name = strings.ToLower(rand.Text())
	dir := s.Dir(name)
	err = errors.Join(os.MkdirAll(dir, 0o700), writeFact(dir, ownerFact, owner))
	if err == nil && hasVolume(sizeMB) {
		g := geometry{sizeMB, min(max(sizeMB/256, 4), 16)}
		err = s.format(filepath.Join(dir, volumeFile), g)
		if err == nil && reserve {
			err = s.reserve(dir, (g.sizeMB+g.journalMB)<<20)
		}
	}
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	return name, nil
}

func (s *Store) reserve(dir string, size int64) error {
	file, err := os.OpenFile(filepath.Join(dir, volumeFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	defer s.Rebalance()
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, spare := s.measure(); spare < size {
		return yr.E("reserve a disk", yr.DiskFull, "it needs %s, and the node has %s left for containers; "+
			"ask for less, or delete sandboxes", yr.FormatBytes(size), yr.FormatBytes(spare))
	}
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		err = unix.Fallocate(int(file.Fd()), 0, 0, size)
	}
	if errors.Is(err, unix.EOPNOTSUPP) { // the layer gets a share of the free space instead
		return nil
	} else if err != nil {
		return yr.Wrap("reserve a disk", yr.DiskFull, err)
	}
	return writeFact(dir, reservedFact, "true")
}

// AcquireKept opens a tenant's kept layer for a container. The image stays cached as long as the layer exists.
func (s *Store) AcquireKept(name string, tenant yr.Tenant, digest string) (*Layer, error) {
	if name != filepath.Base(name) || !strings.HasPrefix(s.Owner(name), string(tenant)+"/") {
		return nil, yr.E("container", yr.ParamInvalid, "this node has no disk %.40q", name)
	}
	if s.Image(name) == "" {
		if err := writeFact(s.Dir(name), imageFact, digest); err != nil {
			return nil, err
		}
		s.opt.Images.Retain(digest)
	}
	return s.Acquire(s.Dir(name))
}

// Remove deletes a kept layer. Its owner goes last, so that List shows a layer whose removal was interrupted.
func (s *Store) Remove(name string) error {
	if s.Owner(name) == "" {
		return nil
	}
	dir, digest := s.Dir(name), s.Image(name)
	if os.Remove(filepath.Join(dir, imageFact)) == nil {
		s.opt.Images.Release(digest)
	}
	return removeLayer(dir)
}

func removeLayer(dir string) error {
	for _, part := range []string{volumeFile, Upper, "."} {
		if err := userns.RemoveAll(filepath.Join(dir, part)); err != nil {
			return err
		}
	}
	return nil
}

// DirsOf returns the directories of a tenant's kept layers, also of those that were set aside.
func (s *Store) DirsOf(tenant yr.Tenant) (dirs []string) {
	for _, parent := range []string{s.opt.Dir, s.opt.Dir + unclaimedSuffix} {
		entries, _ := os.ReadDir(parent) // most nodes have neither
		for _, e := range entries {
			if dir := filepath.Join(parent, e.Name()); strings.HasPrefix(readFact(dir, ownerFact), string(tenant)+"/") {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// RemoveTenant deletes the layers of DirsOf. No container may use them.
func (s *Store) RemoveTenant(tenant yr.Tenant) (err error) {
	for _, dir := range s.DirsOf(tenant) {
		if name := filepath.Base(dir); dir == s.Dir(name) {
			err = errors.Join(err, s.Remove(name))
		} else {
			err = errors.Join(err, removeLayer(dir))
		}
	}
	return err
}

// Sync makes the files of a kept layer survive a power failure.
func (s *Store) Sync(name string) error {
	l, err := s.Acquire(s.Dir(name))
	if err != nil {
		return err
	}
	defer l.Release()
	l.recordSize()
	root, err := os.Open(l.root())
	if err != nil {
		return err
	}
	defer root.Close()
	return errors.Join(unix.Syncfs(int(root.Fd())), disk.SyncDir(l.Dir), disk.SyncDir(s.opt.Dir))
}

func (l *Layer) recordSize() {
	if l.Bounded() {
		return
	}
	if sizes, err := Sizes(context.Background(), l.Dir); err == nil {
		_ = os.Remove(filepath.Join(l.Dir, sizeFact))
		_ = writeFact(l.Dir, sizeFact, strconv.FormatInt(sizes[l.Dir], 10)) // otherwise all its files count as new
	}
}

// LastSize returns the size that a layer which is not Bounded had before its current container.
func (l *Layer) LastSize() int64 {
	size, _ := strconv.ParseInt(readFact(l.Dir, sizeFact), 10, 64)
	return size
}

var (
	exportOp = userns.Define("export a layer", func(dir string, pipe []*os.File) (struct{}, error) {
		return struct{}{}, writeArchive(dir, pipe[0])
	})
	importOp = userns.Define("import a layer", func(dir string, pipe []*os.File) (struct{}, error) {
		return struct{}{}, readArchive(dir, pipe[0])
	})
)

// Export passes an archive of a kept layer to consume. The archive is complete only if Export succeeds.
func (s *Store) Export(ctx context.Context, name string, consume func(io.Reader) error) error {
	l, err := s.Acquire(s.Dir(name))
	if err != nil {
		return err
	}
	defer l.Release()
	l.Started()
	return userns.Piped(func(w *os.File) error {
		_, err := exportOp.Run(ctx, filepath.Join(l.root(), Upper), w)
		return err
	}, func(r *os.File) error { return consume(r) })
}

// Import fills a new kept layer from the archive that produce writes.
func (s *Store) Import(ctx context.Context, name string, produce func(io.Writer) error) error {
	l, err := s.Acquire(s.Dir(name))
	if err != nil {
		return err
	}
	defer l.Release()
	l.setImporting(true)
	defer l.setImporting(false)
	defer l.recordSize()
	return s.opt.Space.Guard(ctx, func(ctx context.Context) error {
		var balancing sync.WaitGroup
		defer balancing.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		balancing.Go(func() {
			for retry.Sleep(ctx, space.WatchInterval) {
				s.Rebalance()
			}
		})
		return userns.Piped(func(w *os.File) error { return produce(w) }, func(r *os.File) error {
			defer context.AfterFunc(ctx, func() { _ = r.Close() })()
			_, err := importOp.Run(ctx, filepath.Join(l.root(), Upper), r)
			return err
		})
	})
}

func (l *Layer) setImporting(importing bool) {
	if l.volume != nil {
		l.store.mu.Lock()
		l.volume.importing = importing
		l.store.mu.Unlock()
		l.store.Rebalance()
	}
}
