package applications

// Restores the lasting folders of one application into the running cluster. The node that has the client's request holds
// the application's lock, and the node that gets the files pulls the upload from it. See DESIGN.md.

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"

	"yr/pkg/backupset"
	"yr/pkg/filetree"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

const pullBytes = 1 << 20 // of an upload, in one response

type unpackRequest struct {
	Address, Transfer string  // where to pull the upload
	Hold              yr.Node // whose workers stop before the files are replaced; empty if that node is down
}

// Restore replaces an application's working directory with the copy in an excerpt of a backup. to is the node that gets
// the files and the application, or empty for its present node. No file is deleted.
func (a *Applications) Restore(ctx context.Context, id ID, to yr.Node, excerpt io.Reader) (out appspec.Relocated, _ error) {
	if a.opt.Folders == nil {
		return out, id.errorf(yr.ParamInvalid, "this node keeps no files; ask another one")
	}
	ctx, cancel := context.WithTimeout(ctx, appspec.RelocationTimeout)
	defer cancel()
	held, err := a.tryLock(ctx, id, func(ctx context.Context, c *change) (err error) {
		out, err = c.putBack(ctx, to, excerpt)
		return err
	})
	if err == nil && !held {
		err = id.errorf(yr.AlreadyRunning, "a release, a relocation or another restore is in progress; try again later")
	}
	return out, err
}

func (c *change) putBack(ctx context.Context, to yr.Node, excerpt io.Reader) (out appspec.Relocated, _ error) {
	_, current, err := c.store.current(ctx, c.id)
	switch {
	case err != nil:
		return out, err
	case current.Number == 0:
		return out, fmt.Errorf("%w; deploy it, and then restore its files", c.id.notFound())
	case len(current.Manifest.Lasting) == 0:
		return out, c.id.errorf(yr.ParamInvalid, "its current release has no lasting folders; restore them with --into FOLDER")
	case to == "":
		to = current.Node
	}
	out = appspec.Relocated{From: current.Node, To: to, Notes: []string{}}
	replaced, err := c.sendExcerpt(ctx, current, to, excerpt)
	if err != nil {
		_ = c.recover() // on failure, a master deletes the intent
		return out, c.id.errorf(codeOf(err), "its files were not restored: %s", yr.Reason(err))
	}
	if to == current.Node {
		err = c.recover() // without the intent, the workers start again
	} else {
		err = c.bind(to)
		out.Notes = append(out.Notes, "the files from before are in "+current.filesPlace()+", if that node has them")
	}
	if err != nil {
		return out, fmt.Errorf("%w; run the command again", err)
	}
	if replaced != "" {
		out.Notes = append(out.Notes, fmt.Sprintf("the former working directory is now %s on node %s; "+
			"delete it when you no longer need it", replaced, to))
	}
	if named := current.Manifest.LastingNode; named != "" && named != to {
		out.Notes = append(out.Notes, "remove lasting-node from [tool.yr] before the next release")
	}
	return out, nil
}

// sendExcerpt returns when a node has the files, and no worker runs. replaced has that node's former files, if any.
func (c *change) sendExcerpt(ctx context.Context, current *release, to yr.Node, excerpt io.Reader) (replaced string, _ error) {
	f := c.opt.Folders
	req := unpackRequest{Address: f.Member.Address, Transfer: rand.Text(), Hold: current.Node}
	if _, err := f.locate(ctx, current.Node); errors.Is(err, yr.InstanceNotFound) {
		if req.Hold = ""; to == current.Node {
			return "", c.id.errorf(yr.ResourceConfigError, "node %s is down or absent; start it, or name another with --to", to)
		}
	}
	if to != current.Node {
		if err := c.checkTarget(ctx, *current, to); err != nil {
			return "", err
		}
	}
	if err := c.write(ctx, put(c.id.key(intentsPrefix), intent{ID: c.id, Relocating: true})); err != nil {
		return "", err
	}
	r, w := io.Pipe() // so that no late pull reads the client's request after it has ended
	var copying sync.WaitGroup
	copying.Go(func() {
		_, err := io.Copy(w, excerpt)
		_ = w.CloseWithError(err)
	})
	defer copying.Wait()
	defer r.Close()
	f.uploads.Store(req.Transfer, r)
	defer f.uploads.Delete(req.Transfer)
	unpacked, err := f.ask(ctx, to, c.id, folderRequest{Unpack: &req})
	return unpacked.Aside, err
}

// pull returns the next part of an upload, which is empty at its end.
func (f *Folders) pull(transfer string) ([]byte, error) {
	r, ok := f.uploads.Load(transfer)
	if !ok {
		return nil, io.ErrClosedPipe
	}
	return io.ReadAll(io.LimitReader(r.(io.Reader), pullBytes))
}

// pulled reads an upload from another node.
type pulled struct {
	next func() (folderResponse, error)
	part bytes.Reader
}

func (p *pulled) Read(into []byte) (int, error) {
	if p.part.Len() == 0 {
		resp, err := p.next()
		if err != nil {
			return 0, err
		}
		p.part.Reset(resp.Data)
	}
	return p.part.Read(into)
}

// unpackExcerpt unpacks an upload while the application runs, stops its workers, and replaces its working directory.
func (f *Folders) unpackExcerpt(ctx context.Context, id ID, req *unpackRequest) (aside string, _ error) {
	keys, err := f.Keys(ctx)
	if err != nil {
		return "", err
	}
	index, chunks, err := backupset.ReadExcerpt(&pulled{next: func() (folderResponse, error) {
		return f.call(ctx, req.Address, id, folderRequest{Pull: req.Transfer})
	}})
	if err != nil {
		return "", yr.Wrap("read the upload", yr.ParamInvalid, err)
	}
	copied := index.Find(id.Tenant, id.Name)
	if copied.Taken.IsZero() {
		return "", id.errorf(yr.ParamInvalid, "the upload has no copy of this application")
	}
	if !slices.ContainsFunc(keys, func(k backupset.Key) bool { return k.ID() == copied.Key }) {
		return "", id.errorf(yr.ParamInvalid, "this cluster lacks the backup's key, so another cluster took it; "+
			"restore the files with --into FOLDER and that cluster's token")
	}
	err = f.withStaging(id, func(target *filetree.Target) error {
		if err := copied.Extract(ctx, chunks, keys, target.Extract); err != nil {
			return err
		}
		if err := target.Finish(); err != nil {
			return err
		}
		if req.Hold != "" {
			if _, err := f.ask(ctx, req.Hold, id, folderRequest{Hold: true}); err != nil {
				return err
			}
		}
		f.holding.Lock() // Admit waits for it
		defer f.holding.Unlock()
		if _, err := os.Stat(f.heldFile(id)); err != nil && req.Hold == f.Member.Node {
			return id.interrupted() // the lock was lost, and a worker has started since
		}
		aside, err = f.replace(id, target.Root)
		return err
	})
	return aside, err
}
