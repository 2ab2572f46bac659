package images

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/go-archive"
	"github.com/moby/sys/user"

	"yr/pkg/userns"
)

// nobody owns the files whose user or group is beyond the IDs that containers have.
const nobody = 65534

// entryBytes is what a file counts for beyond its content, so that the size limit also bounds the number of files.
const entryBytes = 4096

// unpacker applies the layers of one image to a directory.
type unpacker struct {
	opt  *Options
	root string
	size int64
}

// unpack calls progress for every piece that it has read.
func (u *unpacker) unpack(image v1.Image, progress func(layer, layers int, bytes int64)) error {
	layers, err := image.Layers()
	if err != nil {
		return err
	}
	for i, layer := range layers {
		if err := u.apply(layer, func(bytes int64) { progress(i+1, len(layers), bytes) }); err != nil {
			return fmt.Errorf("layer %d cannot be unpacked: %w", i+1, err)
		}
	}
	return nil
}

func (u *unpacker) apply(layer v1.Layer, progress func(int64)) error {
	content, err := layer.Uncompressed()
	if err != nil {
		return err
	}
	defer content.Close()
	return u.applyTar(content, progress)
}

func (u *unpacker) applyTar(content io.Reader, progress func(int64)) error {
	filtered, pipe, err := os.Pipe()
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() {
		defer pipe.Close()
		done <- u.filter(pipe, &countingReader{Reader: content, progress: progress})
	}()
	if u.opt.FirstID == 0 {
		_, err = archive.UnpackLayer(u.root, filtered, &archive.TarOptions{NoLchown: true, BestEffortXattrs: true})
	} else {
		_, err = unpackShifted.Run(context.Background(), shiftedRoot{u.root, u.opt.FirstID}, filtered) // ends with the pipe
	}
	_ = filtered.Close()
	unread := <-done
	if errors.Is(unread, syscall.EPIPE) { // the unpacking has stopped first, and knows why
		return cmp.Or(err, unread)
	}
	return cmp.Or(unread, err)
}

type shiftedRoot struct {
	Path    string
	FirstID int
}

// unpackShifted applies the layer in its file, and adds FirstID to the owners.
var unpackShifted = userns.Define("unpack layer", func(root shiftedRoot, files []*os.File) (int64, error) {
	if err := os.Chown(root.Path, root.FirstID, root.FirstID); err != nil {
		return 0, err
	}
	ids := []user.IDMap{{ParentID: int64(root.FirstID), Count: int64(userns.IDs())}}
	options := &archive.TarOptions{BestEffortXattrs: true, IDMap: user.IdentityMapping{UIDMaps: ids, GIDMaps: ids}}
	return archive.UnpackLayer(root.Path, files[0], options)
})

// filter copies a layer without its devices, and enforces the size limit. It counts the sizes in the headers, because
// a sparse file is far larger than its bytes in the layer.
func (u *unpacker) filter(to io.Writer, layer io.Reader) error {
	in, out := tar.NewReader(layer), tar.NewWriter(to)
	ids := userns.IDs()
	for {
		header, err := in.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, layer) // the digest is verified at the end of the stream
			return cmp.Or(err, out.Flush())
		}
		if err != nil {
			return err
		}
		if header.Size > u.opt.MaxImageBytes-u.size-entryBytes {
			return fmt.Errorf("the image is larger than %d MB; use a smaller one, or raise values.containers.max_image_mb", u.opt.MaxImageBytes>>20)
		}
		if err := u.opt.Space.AdmitFiles(max(header.Size, 0) + entryBytes); err != nil {
			return err
		}
		u.size += max(header.Size, 0) + entryBytes
		switch header.Typeflag {
		case tar.TypeBlock, tar.TypeChar:
			continue
		case tar.TypeGNUSparse:
			header.Typeflag = tar.TypeReg
		}
		if header.Uid >= ids {
			header.Uid, header.Mode = nobody, header.Mode&^syscall.S_ISUID
		}
		if header.Gid >= ids {
			header.Gid, header.Mode = nobody, header.Mode&^syscall.S_ISGID
		}
		header.Format = tar.FormatPAX
		if err := out.WriteHeader(header); err != nil {
			return err
		}
		if _, err := io.Copy(out, in); err != nil { //nolint:gosec // the size was checked
			return err
		}
	}
}

type countingReader struct {
	io.Reader
	bytes    int64
	progress func(int64)
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.bytes += int64(n)
	c.progress(c.bytes)
	return n, err
}
