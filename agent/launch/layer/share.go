package layer

// Sparse volumes together are much larger than the node's disk. Each may therefore use only a share of the space that
// is really free, and ext4 withholds its other blocks. A write beyond the share fails, however late Rebalance runs.

import (
	"context"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"yr/pkg/disk"
	"yr/pkg/space"
	"yr/pkg/userns"
)

const (
	// maxUsedPerSpare stops a layer when it has this many times the space that is left for all others.
	maxUsedPerSpare = 3
	// startBytes let a container start on a full layer. Without them, the overlay would be mounted read-only.
	startBytes = 64 << 10
	// flushBytes of new data are written to the node's disk without waiting for the kernel.
	flushBytes = 32 << 20
	// By default, ext4 withholds 2 % of a file system for its own use, and at most this much.
	maxInternalBytes = 16 << 20
)

// usage is a measurement of a volume, in bytes.
type usage struct {
	used, free int64
	unwritten  int64 // used, and not yet allocated on the node's disk
}

func (v *volume) measure() usage {
	var fs unix.Statfs_t
	var file unix.Stat_t
	_ = unix.Fstatfs(int(v.root.Fd()), &fs) // the descriptors are valid
	_ = unix.Fstat(int(v.file.Fd()), &file)
	used, free := int64(fs.Blocks-fs.Bfree)*fs.Bsize, int64(fs.Bfree)*fs.Bsize //nolint:gosec // far below the limit
	return usage{used, free, max(0, used-file.Blocks*512)}
}

// share returns how many more bytes one of count layers may use.
func share(spare, used int64, count int) int64 {
	return max(0, min(spare/int64(count+1), (maxUsedPerSpare*spare-used)/(maxUsedPerSpare+1)))
}

// Rebalance divides the node's free space among the mounted volumes.
func (s *Store) Rebalance() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mounted) == 0 {
		return
	}
	usages, spare := s.measure()
	for v, u := range usages {
		allowed := u.free - min((u.used+u.free)/50, maxInternalBytes)
		switch {
		case v.importing && v.reserved: // the files of a full layer may need a few more blocks in another order
			allowed = u.free
		case v.importing:
			allowed = min(u.free, spare/2)
		case !v.reserved:
			allowed = min(allowed, share(spare, u.used, len(usages)))
		}
		if v.starting > 0 {
			allowed = max(allowed, startBytes)
		}
		if v.withheld != nil {
			blocks := max(0, u.free-max(0, allowed)) / blockBytes
			_, _ = v.withheld.WriteAt(strconv.AppendInt(nil, blocks, 10), 0) // any number below the size is accepted
		}
		if u.used != v.flushedAt && u.unwritten > min(flushBytes, spare) {
			s.flush(v, u)
		}
	}
}

// measure returns the usage of the mounted volumes, and the node's free space for them. s.mu is held.
func (s *Store) measure() (usages map[*volume]usage, spare int64) {
	usages = map[*volume]usage{}
	for _, v := range s.mounted {
		if v.ready.Load() {
			usages[v] = v.measure()
			spare -= usages[v].unwritten
		}
	}
	free, _ := disk.Space(filepath.Dir(s.opt.Dir)) // last, so that data in transit counts twice and is never missed
	return usages, max(0, spare+free-s.opt.Space.FilesLimit())
}

// flush writes a volume's data in the background, before other programs can take its space. s.mu is held.
func (s *Store) flush(v *volume, u usage) {
	if v.flushes.Swap(true) {
		return
	}
	v.users++
	v.flushedAt = u.used
	s.flushing.Go(func() {
		defer s.release(v)
		defer v.flushes.Store(false)
		_ = unix.Syncfs(int(v.root.Fd())) // the writer's own fsync reports errors
	})
}

var measureDirs = userns.Define("measure layers", func(dirs []string, _ []*os.File) (map[string]int64, error) {
	sizes := map[string]int64{}
	for _, dir := range dirs {
		sizes[dir] = space.SizeOf(context.Background(), dir)
	}
	return sizes, nil
})

// Sizes returns the space that the layers in some directories take on the node's disk.
func Sizes(ctx context.Context, dirs ...string) (map[string]int64, error) {
	return measureDirs.Run(ctx, dirs)
}
