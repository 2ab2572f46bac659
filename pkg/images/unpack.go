package images

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/go-archive"
	"github.com/moby/sys/user"
)

// IDs is the number of user and group IDs that an image may use.
const IDs = 1 << 16

// entryBytes is what a file counts for beyond its content, so that the size limit also bounds the number of files.
const entryBytes = 4096

// unpacker applies the layers of one image to a directory.
type unpacker struct {
	opt      *Options
	root     string
	size     int64
	progress func(layer, layers int, bytes int64) // called for every piece that was read
}

func (u *unpacker) unpack(image v1.Image) error {
	layers, err := image.Layers()
	if err != nil {
		return err
	}
	options := &archive.TarOptions{NoLchown: u.opt.FirstID == 0, BestEffortXattrs: true}
	err = errors.Join(os.Mkdir(u.root, 0o700), os.Chmod(u.root, 0o755)) //nolint:gosec // the container's root directory
	if first := u.opt.FirstID; first != 0 {
		ids := []user.IDMap{{ParentID: int64(first), Count: IDs}}
		options.IDMap = user.IdentityMapping{UIDMaps: ids, GIDMaps: ids}
		err = errors.Join(err, os.Chown(u.root, first, first))
	}
	if err != nil {
		return err
	}
	for i, layer := range layers {
		if err := u.apply(layer, options, func(bytes int64) { u.progress(i+1, len(layers), bytes) }); err != nil {
			return fmt.Errorf("layer %d cannot be unpacked: %w", i+1, err)
		}
	}
	return nil
}

func (u *unpacker) apply(layer v1.Layer, options *archive.TarOptions, progress func(int64)) error {
	content, err := layer.Uncompressed()
	if err != nil {
		return err
	}
	defer content.Close()
	filtered, pipe := io.Pipe()
	done := make(chan error)
	go func() {
		err := u.filter(pipe, &countingReader{Reader: content, progress: progress})
		_ = pipe.CloseWithError(err)
		done <- err
	}()
	_, err = archive.UnpackLayer(u.root, filtered, options)
	_ = filtered.Close()
	return cmp.Or(err, <-done)
}

// filter copies a layer without its devices, and enforces the size limit. It counts the sizes in the headers, because
// a sparse file is far larger than its bytes in the layer.
func (u *unpacker) filter(to io.Writer, layer io.Reader) error {
	in, out := tar.NewReader(layer), tar.NewWriter(to)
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
