package applications

// Copies files between nodes, for backups and relocations. The receiver's request lasts as long as the copy, and the
// sender delivers the stream in requests of its own. So neither node keeps anything when the other one is gone.

import (
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"yr/pkg/filetree"
	"yr/pkg/yr"
)

type sendRequest struct {
	Paths []string // relative to the parent of the working directory
	Known []string // see filetree.Source
	Salt  string
	// Staging is the receiver's folder, relative to the folder of all tenants. A sender that sees it shares its files.
	Staging string

	Address, Transfer string // where to deliver the stream
}

type delivery struct {
	Transfer string
	Data     []byte
}

// copyFrom is filetree.Receive for the files of a node.
func (f *Folders) copyFrom(ctx context.Context, node yr.Node, id ID, req sendRequest, known []filetree.Segment,
	store func(io.Reader) ([]string, error),
) (filetree.Copy, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r, w := io.Pipe()
	req.Known, req.Address, req.Transfer = filetree.IDs(known), f.Member.Address, rand.Text()
	f.transfers.Store(req.Transfer, w)
	defer f.transfers.Delete(req.Transfer)
	var sending sync.WaitGroup
	sending.Go(func() {
		_, err := f.ask(ctx, node, id, folderRequest{Send: &req})
		_ = w.CloseWithError(err)
	})
	copied, err := filetree.Receive(r, known, store)
	if err == nil {
		_, err = io.Copy(io.Discard, r) // the sender may still fail
	}
	cancel()
	_ = r.Close()
	sending.Wait()
	return copied, err
}

func (f *Folders) deliver(d *delivery) error {
	w, ok := f.transfers.Load(d.Transfer)
	if !ok {
		return io.ErrClosedPipe
	}
	_, err := w.(io.Writer).Write(d.Data)
	return err
}

type writerFunc func([]byte) error

func (write writerFunc) Write(p []byte) (int, error) { return len(p), write(p) }

func (f *Folders) send(ctx context.Context, id ID, req *sendRequest) error {
	missing := id.errorf(yr.DiskFailed, "node %s lacks %s", f.Member.Node, f.workingDir(id))
	if _, pending := f.restoring.Load(id); pending || f.lacks(id) {
		return missing
	}
	if _, err := os.Stat(filepath.Join(filepath.Dir(f.stagingDir()), req.Staging)); err == nil && req.Staging != "" {
		return id.errorf(yr.ParamInvalid, "both nodes have the same files through YR_APPS_DIR; add --no-copy")
	}
	parent, err := f.openParent(id)
	if err != nil {
		return err
	}
	defer parent.Close()
	to := writerFunc(func(data []byte) error {
		_, err := f.call(ctx, req.Address, id, folderRequest{Deliver: &delivery{req.Transfer, data}})
		return err
	})
	source := filetree.Source{Root: parent, Paths: req.Paths, Known: req.Known, Salt: req.Salt, TempDir: f.DataDir}
	source.AcceptAppends = req.Staging == "" // a relocation must not lose the end of a file
	if err := filetree.Send(ctx, to, source); err != nil {
		return err
	}
	if f.lacks(id) { // a relocation has taken the files away meanwhile
		return missing
	}
	return nil
}

// fetch copies a working directory while the application runs, stops its workers, and copies what has changed.
func (f *Folders) fetch(ctx context.Context, id ID, from yr.Node) (aside string, err error) {
	err = f.withStaging(id, func(target *filetree.Target) (err error) {
		req := sendRequest{Paths: []string{id.Name, id.Name + checkoutSuffix}}
		req.Staging = filepath.Join(filepath.Base(f.stagingDir()), filepath.Base(target.Root.Name()))
		var copied filetree.Copy
		update := func() (err error) {
			if copied, err = f.copyFrom(ctx, from, id, req, copied.Segments, target.Extract); err != nil {
				return err
			}
			return target.Prune(copied.Segments)
		}
		flush := func() error { return filetree.Sync(target.Root.Name()) }
		hold := func() error {
			_, err := f.ask(ctx, from, id, folderRequest{Hold: true})
			return err
		}
		// The second update gets what was written during the first one, which may have taken hours.
		for _, step := range []func() error{update, flush, update, flush, hold, update, target.Finish, ctx.Err} {
			if err := step(); err != nil {
				return err
			}
		}
		if len(copied.Warnings) > 0 {
			return id.errorf(yr.DiskFailed, "%s", strings.Join(copied.Warnings, "; "))
		}
		aside, err = f.replace(id, target.Root)
		return err
	})
	return aside, err
}
