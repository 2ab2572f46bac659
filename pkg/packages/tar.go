package packages

// Makes a package of the files that a build has left. They arrive as a tar archive, which is not trusted.

import (
	"archive/tar"
	"archive/zip"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"yr/pkg/yr"
)

// spooled is a file or folder whose content is in a temporary file.
type spooled struct {
	mode         fs.FileMode
	offset, size int64
}

// ZipOfTar returns a reproducible zip of an archive's files and folders, without version control and caches. Put checks
// the names.
func (s *Store) ZipOfTar(ctx context.Context, archive io.Reader) ([]byte, error) {
	const op = "pack the built files"
	spool, err := s.tempFile()
	if err != nil {
		return nil, wrapError(op, yr.DiskFailed, err)
	}
	defer spool.Close()
	var files map[string]spooled
	err = s.opt.Space.Guard(ctx, func(ctx context.Context) (err error) {
		files, err = spoolTar(ctx, tar.NewReader(archive), spool)
		return err
	})
	var packed boundedBuffer
	if err == nil {
		err = zipSpooled(zip.NewWriter(&packed), files, spool)
	}
	if errors.Is(err, errTooLarge) {
		return nil, yr.E(op, yr.ParamInvalid, "a release may have %d MiB packed, and %d MiB in %d files unpacked; "+
			"let the build delete what only it needs, such as node_modules", MaxBytes>>20, MaxUnpacked>>20, MaxFiles)
	}
	return packed.bytes.Bytes(), wrapError(op, yr.UserCodeLoad, err)
}

func spoolTar(ctx context.Context, archive *tar.Reader, spool io.Writer) (map[string]spooled, error) {
	files := map[string]spooled{}
	var offset, total int64
	for ctx.Err() == nil {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		} else if err != nil {
			return nil, err
		}
		name, file := path.Clean(h.Name), spooled{plainMode(h.FileInfo().Mode()), offset, h.Size}
		linked, isLinked := files[path.Clean(h.Linkname)]
		switch {
		case name == ".", isNeverPacked(name):
			continue
		case h.Typeflag == tar.TypeDir:
			name, file = name+"/", spooled{mode: fs.ModeDir | 0o755}
		case h.Typeflag == tar.TypeLink && isLinked:
			file = linked
		case h.Typeflag != tar.TypeReg:
			return nil, yr.E(name, yr.ParamInvalid, "it is neither a file nor a folder; let the build delete it")
		}
		if file.size > MaxUnpacked-total || len(files) == MaxFiles || len(name) > maxPath {
			return nil, errTooLarge
		}
		n, err := io.Copy(spool, archive)
		if err != nil {
			return nil, err
		}
		files[name], offset, total = file, offset+n, total+file.size
	}
	return nil, ctx.Err()
}

func isNeverPacked(name string) bool {
	return slices.ContainsFunc(strings.Split(name, "/"), func(part string) bool { return slices.Contains(neverPacked, part) })
}

func zipSpooled(out *zip.Writer, files map[string]spooled, spool *os.File) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		h, file := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: packedAt}, files[name]
		h.SetMode(file.mode)
		w, err := out.CreateHeader(h)
		if err != nil {
			return err
		}
		if _, err := io.Copy(w, io.NewSectionReader(spool, file.offset, file.size)); err != nil {
			return err
		}
	}
	return out.Close()
}
