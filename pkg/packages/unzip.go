package packages

import (
	"archive/zip"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"yr/pkg/disk"
)

// Unpacking treats a zip as untrusted, and writes nothing outside the target folder.

// maxIndex limits the zip's central directory, which is read into memory before its files can be counted.
const maxIndex = 32 << 20

// openZip rejects a zip that is too large, or contains anything except files and folders with local paths.
// The declared sizes can be trusted, because archive/zip fails to read a file that is longer.
func openZip(f *os.File) (*zip.Reader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > MaxBytes {
		return nil, errTooLarge
	}
	source := &limitedReaderAt{ReaderAt: f, left: maxIndex}
	z, err := zip.NewReader(source, info.Size())
	switch {
	case source.left < 0:
		return nil, errTooLarge
	case err != nil:
		return nil, fmt.Errorf("it is no zip, or only a part of one; pack it again: %w", err)
	}
	source.left = 2 * MaxUnpacked // files may overlap
	return z, checkEntries(z.File)
}

func checkEntries(files []*zip.File) error {
	isFolder := map[string]bool{".": true}
	left := uint64(MaxUnpacked)
	for _, f := range files {
		switch {
		case !filepath.IsLocal(f.Name) || len(f.Name) > maxPath:
			return fmt.Errorf("%.200q is no path inside the package; pack a folder from within", f.Name)
		case !f.Mode().IsRegular() && !f.Mode().IsDir():
			return fmt.Errorf("%.200q is a link or a device; pack the file itself", f.Name)
		case f.UncompressedSize64 > left:
			return errTooLarge
		}
		left -= f.UncompressedSize64
		for name, folder := filepath.Clean(f.Name), f.Mode().IsDir(); ; name, folder = filepath.Dir(name), true {
			was, seen := isFolder[name]
			if seen && was && folder {
				break
			}
			if seen {
				return fmt.Errorf("it has %.200q twice; pack it again", name)
			}
			isFolder[name] = folder
		}
		if len(isFolder)-1 > MaxFiles {
			return errTooLarge
		}
	}
	return nil
}

// maxPath limits the length of a path in a zip.
const maxPath = 1024

// limitedReaderAt fails once a given number of bytes has been read.
type limitedReaderAt struct {
	io.ReaderAt
	left int64
}

func (r *limitedReaderAt) ReadAt(p []byte, at int64) (int, error) {
	r.left -= int64(len(p))
	if r.left < 0 {
		return 0, errTooLarge
	}
	return r.ReaderAt.ReadAt(p, at)
}

// verify checks that a zip can be unpacked.
func verify(ctx context.Context, file *os.File) error {
	z, err := openZip(file)
	if err != nil {
		return err
	}
	for _, f := range z.File {
		if err := copyEntry(ctx, io.Discard, f); err != nil {
			return err
		}
	}
	return nil
}

// unzip creates a folder and unpacks the zip into it.
func unzip(ctx context.Context, file *os.File, folder string) error {
	z, err := openZip(file)
	if err != nil {
		return err
	}
	if err := os.Mkdir(folder, 0o750); err != nil {
		return err
	}
	root, err := os.OpenRoot(folder)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, f := range z.File {
		if err := writeEntry(ctx, root, f); err != nil {
			return err
		}
	}
	return disk.MakeContentsReadable(folder) // for the users of containers
}

func writeEntry(ctx context.Context, root *os.Root, f *zip.File) error {
	name := filepath.Clean(f.Name)
	if f.Mode().IsDir() {
		return root.MkdirAll(name, 0o755)
	}
	if err := root.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	out, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, plainMode(f.Mode()))
	if err != nil {
		return err
	}
	defer out.Close()
	if err := copyEntry(ctx, out, f); err != nil {
		return err
	}
	return out.Close()
}

func copyEntry(ctx context.Context, to io.Writer, f *zip.File) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	from, err := f.Open()
	if err == nil {
		defer from.Close()
		_, err = io.Copy(to, from) //nolint:gosec // openZip has bounded it
	}
	if err != nil {
		return fmt.Errorf("unpack %.200q: %w", f.Name, err)
	}
	return nil
}
