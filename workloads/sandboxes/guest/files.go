package guest

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/moby/go-archive"
	"github.com/moby/go-archive/compression"
)

// The actions file.*, uploads and downloads. Every path of the sandbox is allowed.

const dirMode, fileMode = 0o755, 0o644

func entry(path string) (result, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	kind := map[fs.FileMode]string{fs.ModeDir: "dir", fs.ModeSymlink: "symlink"}[info.Mode().Type()]
	target, followed := "", info
	if kind == "symlink" {
		if target, err = os.Readlink(path); err != nil {
			return nil, err
		}
		if found, err := os.Stat(path); err == nil {
			followed = found
		}
	}
	return result{
		"mode": followed.Sys().(*syscall.Stat_t).Mode, "link": target,
		"name": info.Name(), "path": path, "type": cmp.Or(kind, "file"), "size": info.Size(),
		"permissions": info.Mode().Perm().String()[1:], "modified_time": float64(info.ModTime().UnixMilli()) / 1000,
	}, nil
}

func appendEntries(list []result, dir string, depth int) ([]result, error) {
	children, err := os.ReadDir(dir)
	for _, child := range children {
		path := filepath.Join(dir, child.Name())
		if e, err := entry(path); err == nil {
			list = append(list, e)
		}
		if child.IsDir() && depth > 1 {
			list, _ = appendEntries(list, path, depth-1) // it may have been removed meanwhile
		}
	}
	return list, err
}

func listFiles(a *arguments) (result, error) {
	list, err := appendEntries([]result{}, a.Path, a.Depth)
	return result{"entries": list}, err
}

func statFile(a *arguments) (result, error)   { return entry(a.Path) }
func removeFile(a *arguments) (result, error) { return nil, os.RemoveAll(a.Path) }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func fileExists(a *arguments) (result, error) { return result{"exists": exists(a.Path)}, nil }

func makeDir(a *arguments) (result, error) {
	return result{"created": !exists(a.Path)}, makeDirs(a.Path)
}

// makeLink makes a symbolic link to a.Data.
func makeLink(a *arguments) (result, error) {
	err := os.Symlink(a.Data, a.Path)
	if err == nil && imageUser != nil {
		_ = os.Lchown(a.Path, int(imageUser.Uid), int(imageUser.Gid)) // see giveToUser
	}
	return nil, err
}

func setAttributes(a *arguments) (result, error) {
	if err := os.Chmod(a.Path, a.Mode.Perm()); err != nil || a.Modified == 0 {
		return nil, err
	}
	return nil, os.Chtimes(a.Path, time.Time{}, time.UnixMicro(int64(a.Modified*1e6)))
}

func renameFile(a *arguments) (result, error) {
	err := os.Rename(a.OldPath, a.NewPath)
	if errors.Is(err, syscall.EXDEV) { // a directory of the image, or another mount
		err = moveByCopy(filepath.Clean(a.OldPath), filepath.Clean(a.NewPath))
	}
	if err != nil {
		return nil, err
	}
	return entry(a.NewPath)
}

func moveByCopy(from, to string) error {
	staging, err := os.MkdirTemp(filepath.Dir(to), ".move-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(staging)
	name := filepath.Base(from)
	content, err := archive.TarWithOptions(filepath.Dir(from), &archive.TarOptions{IncludeFiles: []string{name}})
	if err != nil {
		return err
	}
	defer content.Close()
	if err := archive.Untar(content, staging, &archive.TarOptions{BestEffortXattrs: true}); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(staging, name), to); err != nil {
		return err
	}
	return os.RemoveAll(from)
}

// partialFile returns the file of a resumable upload, and its size.
func partialFile(r *http.Request) (path string, size int64) {
	query := r.URL.Query()
	path = fmt.Sprintf("%s.upload-%.8x", query.Get("path"), sha256.Sum256([]byte(query.Get("uploadId"))))
	if info, err := os.Stat(path); err == nil {
		size = info.Size()
	}
	return path, size
}

func upload(r *http.Request) (result, error) {
	defer func() { _, _ = io.Copy(io.Discard, r.Body) }() // or the client would miss an error
	query := r.URL.Query()
	path, flags := query.Get("path"), os.O_TRUNC
	if query.Get("type") == "tar" {
		options := &archive.TarOptions{NoLchown: imageUser == nil}
		if imageUser != nil {
			options.ChownOpts = &archive.ChownOpts{UID: int(imageUser.Uid), GID: int(imageUser.Gid)}
		}
		return result{"path": path}, cmp.Or(makeDirs(path), archive.Untar(r.Body, path, options))
	}
	if query.Has("append") {
		flags = os.O_APPEND
	}
	if query.Has("uploadId") {
		partial, size := partialFile(r)
		if query.Get("offset") != strconv.FormatInt(size, 10) {
			return nil, fmt.Errorf("the upload continues at offset %d", size)
		}
		path, flags = partial, os.O_APPEND
	}
	if err := makeDirs(filepath.Dir(path)); err != nil {
		return nil, err
	}
	isNew := !exists(path)
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|flags, fileMode) //nolint:gosec // the sandbox's own files
	if err != nil {
		return nil, err
	}
	if isNew {
		giveToUser(file)
	}
	_, err = io.Copy(file, r.Body)
	if mode, absent := strconv.ParseUint(query.Get("permissions"), 8, 9); absent == nil {
		err = cmp.Or(err, file.Chmod(fs.FileMode(mode)))
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	return entry(path)
}

func uploadStatus(r *http.Request) (result, error) {
	_, size := partialFile(r)
	return result{"offset": size}, nil
}

func commitUpload(r *http.Request) (result, error) {
	partial, size := partialFile(r)
	if total := r.URL.Query().Get("totalSize"); total != strconv.FormatInt(size, 10) {
		return nil, fmt.Errorf("the upload has %d of %s bytes", size, total)
	}
	return renameFile(&arguments{OldPath: partial, NewPath: r.URL.Query().Get("path")})
}

func download(w http.ResponseWriter, r *http.Request) {
	file, err := os.Open(r.URL.Query().Get("path"))
	if err != nil {
		fail(w, err)
		return
	}
	defer file.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	switch info, err := file.Stat(); {
	case err != nil:
		fail(w, err)
	case r.URL.Query().Get("type") == "tar":
		content, err := archive.Tar(file.Name(), compression.None)
		if err != nil {
			fail(w, err)
			return
		}
		defer content.Close()
		_, _ = io.Copy(w, content)
	case info.IsDir():
		fail(w, fmt.Errorf("%s is a directory", file.Name()))
	case info.Size() == 0: // as the files in /proc claim
		_, _ = io.Copy(w, file)
	default:
		http.ServeContent(w, r, "", info.ModTime(), file)
	}
}
