package secondlevel

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"yr/pkg/disk"
	"yr/pkg/yr"
)

// share is the storage at a path that all nodes have mounted. The path must exist, because a share that is not mounted must not be mistaken
// for an empty one.
type share string

func (s share) String() string { return "directory " + string(s) }

func (s share) shelf(area string) shelf {
	return &directory{path: filepath.Join(string(s), area), readDir: os.ReadDir}
}

func (s share) readOwner(_ context.Context, area string) ([]byte, error) {
	if _, err := os.Stat(string(s)); errors.Is(err, fs.ErrNotExist) {
		return nil, yr.E(s.String(), yr.ParamInvalid, "there is no such directory; mount it on every node, or name another one in ds_worker.args.sfs_path")
	}
	return os.ReadFile(filepath.Join(string(s), area, ownerFile))
}

func (s share) writeOwner(_ context.Context, area string, text []byte, first bool) error {
	dir := filepath.Join(string(s), area)
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	f, err := os.CreateTemp(dir, "."+ownerFile)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(text)
	if err := syncClose(f, err); err != nil {
		return err
	}
	path := filepath.Join(dir, ownerFile)
	if first {
		err = os.Link(f.Name(), path)
	}
	if !first || err != nil && !errors.Is(err, fs.ErrExist) { // not every file system has links
		err = os.Rename(f.Name(), path)
	}
	return errors.Join(err, disk.SyncDir(dir), disk.SyncDir(string(s)))
}
