package images

// Images with common layers share their files on the disk, as hard links. The layers only choose the image to compare
// with. Files are shared if their contents and attributes are equal, so an image cannot change another.

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/userns"
)

// unshared are the directories in which programs such as cron refuse a file with several links.
var unshared = []string{"etc", "var/spool", "var/log"}

// share replaces files of a new image with links to those of the most similar cached image.
func (c *Cache) share(ctx context.Context, image *Image) (err error) {
	base := c.retainSimilar(image)
	if base == nil {
		return nil
	}
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		base.users-- // Release would count as a use
	}()
	image.Base = filepath.Base(base.dir)
	image.Shared, err = linkFiles.Run(ctx, linker{Base: base.Root(), Root: image.Root()})
	return err
}

func (c *Cache) retainSimilar(image *Image) (best *Image) {
	c.mu.Lock()
	defer c.mu.Unlock()
	most := 0
	for _, other := range c.images {
		if common := image.commonLayers(other); common > most {
			best, most = other, common
		}
	}
	if best != nil {
		best.users++
	}
	return best
}

func (i *Image) commonLayers(other *Image) int {
	unpacked, downloaded := 0, 0 // 0.3.0 has recorded only the downloads
	for _, id := range i.DiffIDs {
		if slices.Contains(other.DiffIDs, id) {
			unpacked++
		}
	}
	for name := range i.Layers {
		if _, ok := other.Layers[name]; ok {
			downloaded++
		}
	}
	return max(unpacked, downloaded)
}

// linker links files of Base into Root. Two names in Root are one file afterward only if they were before.
type linker struct {
	Base, Root string

	sources map[uint64]string // for each visited inode of Root, the path that replaces it, or ""
	taken   map[uint64]bool   // the inodes of those paths
	saved   int64             // bytes
	buffers [2][]byte
}

var linkFiles = userns.Define("share files of images", func(l linker, _ []*os.File) (int64, error) {
	l.sources, l.taken = map[uint64]string{}, map[uint64]bool{}
	l.buffers = [2][]byte{make([]byte, 64<<10), make([]byte, 64<<10)}
	err := l.visit(".", true)
	return l.saved, err
})

// visit shares a file or a directory. inBase says that the parents of name are directories in Base, and no links.
func (l *linker) visit(name string, inBase bool) error {
	var own, other unix.Stat_t
	path, source := filepath.Join(l.Root, name), filepath.Join(l.Base, name)
	if err := unix.Lstat(path, &own); err != nil {
		return &os.PathError{Op: "stat", Path: path, Err: err}
	}
	inBase = inBase && !slices.Contains(unshared, name) && unix.Lstat(source, &other) == nil
	switch own.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
		entries, err := os.ReadDir(path)
		for i := 0; i < len(entries) && err == nil; i++ {
			err = l.visit(filepath.Join(name, entries[i].Name()), inBase && other.Mode&unix.S_IFMT == unix.S_IFDIR)
		}
		return errors.Join(err, os.Chtimes(path, time.Time{}, time.Unix(own.Mtim.Unix())))
	case unix.S_IFREG:
		if _, visited := l.sources[own.Ino]; !visited {
			l.sources[own.Ino] = ""
			if inBase && !l.taken[other.Ino] && canShare(&own, &other) && l.areEqual(path, source) {
				l.sources[own.Ino], l.taken[other.Ino] = source, true
				l.saved += own.Size + entryBytes
			}
		}
		if source := l.sources[own.Ino]; source != "" {
			return errors.Join(os.Remove(path), os.Link(source, path))
		}
	}
	return nil
}

func canShare(a, b *unix.Stat_t) bool {
	const maxLinks = 30_000 // ext4 allows 65000
	sameAccess := a.Mode == b.Mode && a.Uid == b.Uid && a.Gid == b.Gid
	return sameAccess && a.Size == b.Size && a.Mtim == b.Mtim && a.Nlink+b.Nlink < maxLinks
}

// areEqual compares the contents and the extended attributes of two files. Unreadable files differ.
func (l *linker) areEqual(first, second string) bool {
	var files [2]*os.File
	var attributes [2]map[string]string
	for i, path := range []string{first, second} {
		var err error
		if attributes[i], err = attributesOf(path, l.buffers[0]); err != nil {
			return false
		}
		if files[i], err = os.Open(path); err != nil {
			return false
		}
		defer files[i].Close()
	}
	for {
		n, err := io.ReadFull(files[0], l.buffers[0])
		m, _ := io.ReadFull(files[1], l.buffers[1])
		if !bytes.Equal(l.buffers[0][:n], l.buffers[1][:m]) {
			return false
		}
		if err != nil {
			atEnd := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
			return atEnd && maps.Equal(attributes[0], attributes[1])
		}
	}
}

// attributesOf returns a file's extended attributes as the PAX records of a layer. scratch has 64 KiB.
func attributesOf(path string, scratch []byte) (map[string]string, error) {
	n, err := unix.Llistxattr(path, scratch)
	if err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
		return nil, err
	}
	records := map[string]string{}
	for name := range strings.SplitSeq(string(scratch[:max(n, 0)]), "\x00") {
		if name == "" || name == "security.selinux" { // the label belongs to the node
			continue
		}
		if n, err = unix.Lgetxattr(path, name, scratch); err != nil {
			return nil, err
		}
		records["SCHILY.xattr."+name] = string(scratch[:n])
	}
	return records, nil
}
