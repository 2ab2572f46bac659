package logs

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"yr/pkg/yr"
)

// File is a log of a worker or of the daemon.
type File struct {
	Node     yr.Node   `json:"node"`
	Name     string    `json:"name"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified"`
}

// Files lists the logs that are not empty and whose names contain a text.
func (r Reader) Files(node yr.Node, containing string) (files []File, _ error) {
	entries, err := os.ReadDir(r.Dir)
	for _, e := range entries {
		if !isLog(e.Name()) || !e.Type().IsRegular() || !strings.Contains(e.Name(), containing) {
			continue
		}
		if info, err := e.Info(); err == nil && info.Size() > 0 {
			files = append(files, File{node, e.Name(), info.Size(), info.ModTime()})
		}
	}
	return files, yr.Wrap("list logs", yr.DiskFailed, err)
}

// CopyFile is Copy for one of the Files; the request's Worker and Stream are ignored. It calls flush or
// writes only if the file exists.
func (r Reader) CopyFile(ctx context.Context, w io.Writer, name string, req Request, flush func()) error {
	path := filepath.Join(r.Dir, name)
	if info, err := os.Lstat(path); !isLog(name) || err != nil || !info.Mode().IsRegular() {
		return yr.E("logs", yr.ObjectNotFound, "there is no log file %.80q; GET /yr/v1/logfiles lists them", name)
	}
	return follow(ctx, w, []*follower{{path: path, tail: req.Tail, bytes: req.Bytes}}, req.Follow, func() bool { return true }, flush)
}

func isLog(name string) bool {
	ext := filepath.Ext(name)
	return name == filepath.Base(name) && (ext == ".log" || ext == ".out" || ext == ".err")
}
