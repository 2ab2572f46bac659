package disk

import (
	"io/fs"
	"os"
	"path/filepath"
)

// MakeContentsReadable lets all users read and execute what the owner can below dir, whatever the umask was.
// The mode of dir itself stays. No other process may change the tree meanwhile.
func MakeContentsReadable(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == dir || entry.Type() == fs.ModeSymlink {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		ofOwner := info.Mode() & 0o500
		if readable := info.Mode() | ofOwner>>3 | ofOwner>>6; readable != info.Mode() {
			return os.Chmod(path, readable) //nolint:gosec,nolintlint // nothing replaces the path meanwhile
		}
		return nil
	})
}
