package images

// Moving a cached image to another node without its registry. An export is a JSON description, directly followed by one
// tar layer with all files. Its digest cannot be verified, so it must come from a node.

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"yr/pkg/userns"
	"yr/pkg/yr"
)

// Size returns the bytes of a cached image. c may be nil.
func (c *Cache) Size(digest string) (bytes int64, cached bool) {
	if c == nil {
		return 0, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	image, cached := c.images[digest]
	return cmp.Or(image, &Image{}).Size, cached
}

// Export passes a cached image to consume. The stream is complete only if Export succeeds.
func (c *Cache) Export(ctx context.Context, digest string, consume func(io.Reader) error) error {
	image := c.addUsers(digest, 1)
	if image == nil {
		return yr.E("export image "+digest, yr.ObjectNotFound, "this node does not have it; pull it first")
	}
	defer c.Release(digest)
	description, err := json.Marshal(v1.ConfigFile{
		OS: platform.OS, Architecture: platform.Architecture, Config: image.Config, RootFS: v1.RootFS{DiffIDs: image.DiffIDs},
	})
	if err != nil {
		return err
	}
	return userns.Piped(func(w *os.File) error {
		if _, err := w.Write(description); err != nil {
			return err
		}
		if c.opt.FirstID == 0 {
			return pack(shiftedRoot{Path: image.Root()}, w)
		}
		_, err := packShifted.Run(ctx, shiftedRoot{image.Root(), c.opt.FirstID}, w)
		return err
	}, func(r *os.File) error { return consume(r) })
}

var packShifted = userns.Define("pack image", func(root shiftedRoot, files []*os.File) (struct{}, error) {
	return struct{}{}, pack(root, files[0])
})

// pack writes a directory as a layer. The archive library would skip unreadable files, and most extended attributes.
func pack(root shiftedRoot, to io.Writer) error {
	buffered := bufio.NewWriterSize(to, 64<<10)
	out, firstNames, scratch := tar.NewWriter(buffered), map[uint64]string{}, make([]byte, 64<<10)
	err := filepath.Walk(root.Path, func(path string, info fs.FileInfo, err error) error {
		if err != nil || path == root.Path {
			return err
		}
		h, err := headerOf(path, info, scratch)
		if err != nil {
			return err
		}
		h.Name, h.Uid, h.Gid = path[len(root.Path)+1:], max(h.Uid-root.FirstID, 0), max(h.Gid-root.FirstID, 0)
		inode := info.Sys().(*syscall.Stat_t).Ino
		if first, seen := firstNames[inode]; seen && h.Typeflag == tar.TypeReg {
			h.Typeflag, h.Linkname, h.Size = tar.TypeLink, first, 0
		}
		if err := out.WriteHeader(h); err != nil || h.Typeflag != tar.TypeReg {
			return err
		}
		firstNames[inode] = h.Name
		file, err := os.Open(path) //nolint:gosec,nolintlint // nothing changes a cached image
		if err != nil {
			return err
		}
		_, err = io.Copy(out, file)
		return errors.Join(err, file.Close())
	})
	if err != nil {
		return err
	}
	return errors.Join(out.Close(), buffered.Flush())
}

// headerOf leaves out what differs between nodes.
func headerOf(path string, info fs.FileInfo, scratch []byte) (*tar.Header, error) {
	h, err := tar.FileInfoHeader(info, "")
	if err == nil && h.Typeflag == tar.TypeSymlink {
		h.Linkname, err = os.Readlink(path)
	}
	if err != nil {
		return nil, err
	}
	h.Format, h.Uname, h.Gname, h.AccessTime, h.ChangeTime = tar.FormatPAX, "", "", time.Time{}, time.Time{}
	h.PAXRecords, err = attributesOf(path, scratch)
	return h, err
}

// Import adds the export that produce writes, unless the cache has the image. The image stays until Release.
// c may be nil.
func (c *Cache) Import(ctx context.Context, digest string, produce func(io.Writer) error) error {
	if c == nil {
		return yr.E("image "+digest, yr.ParamInvalid, "this node cannot run containers; see `yr doctor`")
	}
	reference := "stored@" + digest
	_, err := c.get(ctx, reference, func(string) {}, func(*pull) error {
		fresh, err := c.newDirectory()
		if err != nil {
			return err
		}
		fresh.Digest = digest
		var stored *Image
		err = userns.Piped(func(w *os.File) error { return produce(w) }, func(r *os.File) error { return c.read(fresh, r) })
		if err == nil {
			stored, err = c.add(fresh, reference, "")
		}
		if stored != fresh {
			_ = userns.RemoveAll(fresh.dir) // or the next daemon does
		}
		return err
	})
	return err
}

func (c *Cache) read(image *Image, export io.Reader) error {
	var config v1.ConfigFile
	decoder := json.NewDecoder(export)
	if err := decoder.Decode(&config); err != nil {
		return err
	}
	return c.fill(image, &config, func(u *unpacker) error {
		return u.applyTar(io.MultiReader(decoder.Buffered(), export), func(int64) {})
	})
}
