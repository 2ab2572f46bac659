package guest

import (
	"cmp"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/moby/go-archive"
	"github.com/moby/sys/user"
	"golang.org/x/sys/unix"
)

// Snapshots in the format of 0.2.0: an image layer with the differences between the sandbox's files and its image.

// mounted are the paths that do not belong to the sandbox's own file system.
var mounted = []string{"/proc", "/sys", "/dev", "/.yr", "/etc/hosts", "/etc/resolv.conf"}

// exportChanges stops all other processes meanwhile, so that the files are those of one moment.
func (g *guest) exportChanges(w http.ResponseWriter, _ *http.Request) {
	if g.kept { // a node of 0.2.0 would make a second sandbox with this ID
		fail(w, errors.New("this sandbox was made by a newer release; send the request to an upgraded node"))
		return
	}
	g.children.mu.Lock()
	defer g.children.mu.Unlock()
	_ = unix.Kill(-1, unix.SIGSTOP) // Main has checked that this is process 1 of a pid namespace
	defer func() { _ = unix.Kill(-1, unix.SIGCONT) }()
	changes, err := g.changes()
	if err != nil {
		fail(w, err)
		return
	}
	layer, err := archive.ExportChanges("/", changes, user.IdentityMapping{})
	if err != nil {
		fail(w, err)
		return
	}
	defer layer.Close()
	compressed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	if _, err := io.Copy(compressed, layer); cmp.Or(err, compressed.Close()) != nil {
		panic(http.ErrAbortHandler)
	}
}

func (g *guest) changes() (changes []archive.Change, err error) {
	err = filepath.WalkDir("/", func(path string, e fs.DirEntry, err error) error {
		skipped := slices.Contains(mounted, path)
		switch {
		case err != nil:
			return err
		case skipped && e.IsDir():
			return filepath.SkipDir
		case skipped, e.Type() == fs.ModeSocket:
			return nil
		}
		var now, was unix.Stat_t
		isNew := cmp.Or(unix.Lstat(path, &now), unix.Lstat(g.imageDir+path, &was)) != nil
		if path != "/" && (isNew || now.Ctim != was.Ctim || now.Mtim != was.Mtim || now.Size != was.Size || now.Mode != was.Mode) {
			changes = append(changes, archive.Change{Path: path, Kind: archive.ChangeModify})
		}
		if e.IsDir() && was.Mode&unix.S_IFMT == unix.S_IFDIR {
			originals, err := os.ReadDir(g.imageDir + path)
			for _, original := range originals {
				if child := filepath.Join(path, original.Name()); !exists(child) {
					changes = append(changes, archive.Change{Path: child, Kind: archive.ChangeDelete})
				}
			}
			return err
		}
		return nil
	})
	return changes, err
}

func (g *guest) applyChanges(r *http.Request) (result, error) {
	layer, err := gzip.NewReader(r.Body)
	if err != nil {
		return nil, err
	}
	_, err = archive.UnpackLayer("/", layer, &archive.TarOptions{BestEffortXattrs: true})
	_, corrupt := io.Copy(io.Discard, layer) //nolint:gosec // nothing is kept
	g.restored.Store(err == nil && corrupt == nil)
	return result{}, cmp.Or(err, corrupt)
}
