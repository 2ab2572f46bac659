package frontend

// Sends an uploaded file. A visitor may have chosen its name and its content, and a tenant controls its folders.

import (
	"errors"
	"fmt"
	"io/fs"
	"mime"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// absent are the errors of a name that leads to no regular file: also of a link, and of a socket.
var absent = []error{fs.ErrNotExist, unix.ENOTDIR, unix.ELOOP, unix.ENAMETOOLONG, unix.ENXIO}

// sendFile responds with root/folder/name. If it returns an error, no response was written.
func (c *call) sendFile(w http.ResponseWriter, r *http.Request, root, folder, name string) error {
	w = statusRecorder{w, &c.status}
	h := w.Header()
	c.setIDHeaders(h)
	file, info, err := openUpload(root, folder, name)
	if slices.ContainsFunc(absent, func(kind error) bool { return errors.Is(err, kind) }) {
		http.NotFound(w, r)
		return nil
	} else if err != nil {
		return fmt.Errorf("the file %.200q in %s cannot be read: %w", name, folder, err)
	}
	defer file.Close()
	setUploadType(h, name)
	h.Set("Etag", fmt.Sprintf(`"%x-%x"`, info.ModTime().UnixNano(), info.Size()))
	h.Set("Cache-Control", "no-cache")
	if !c.Function.Service.Public {
		h.Set("Cache-Control", "private, no-cache")
	}
	http.ServeContent(w, r, "", info.ModTime(), file)
	return nil
}

// openUpload follows no link below root. os.Root would follow a link from the folder to a database beside it, or to
// another tenant's folder.
func openUpload(root, folder, name string) (*os.File, fs.FileInfo, error) {
	if strings.Contains("/"+name, "/.") || strings.ContainsRune(name, 0) {
		return nil, nil, fs.ErrNotExist
	}
	const flags = unix.O_RDONLY | unix.O_CLOEXEC | unix.O_NONBLOCK // opening a pipe would block
	fd, err := unix.Open(root, flags, 0)
	if err != nil {
		return nil, nil, err
	}
	for part := range strings.SplitSeq(folder+"/"+name, "/") {
		parent := fd
		fd, err = unix.Openat(parent, part, flags|unix.O_NOFOLLOW, 0)
		_ = unix.Close(parent)
		if err != nil {
			return nil, nil, err
		}
	}
	file := os.NewFile(uintptr(fd), name)
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fs.ErrNotExist
	}
	if err != nil {
		_ = file.Close()
		return nil, nil, err
	}
	return file, info, nil
}

// setUploadType sets the type of a file, and keeps browsers from running the file with the rights of the site.
func setUploadType(h http.Header, name string) {
	kind := mime.TypeByExtension(path.Ext(name))
	switch {
	case kind == "":
		kind = "application/octet-stream"
	case strings.Contains(kind, "javascript") || strings.Contains(kind, "ecmascript"):
		kind = "text/plain; charset=utf-8" // a sandbox does not apply to a script that a page includes
	}
	h.Set("Content-Type", kind)
	h.Set("X-Content-Type-Options", "nosniff")
	// Browsers show these types with viewers that fail in a sandbox.
	needsViewer := hasType(h, "application/pdf", "video/", "audio/") && !strings.Contains(kind, "xml")
	if !needsViewer {
		h.Set("Content-Security-Policy", "sandbox")
	}
}

// statusRecorder notes the status of a response for the access log.
type statusRecorder struct {
	http.ResponseWriter
	status *int
}

// WriteHeader implements http.ResponseWriter.
func (s statusRecorder) WriteHeader(status int) {
	*s.status = status
	s.ResponseWriter.WriteHeader(status)
}
