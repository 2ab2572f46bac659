package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"yr/gateway/client"
	"yr/pkg/backupset"
	"yr/pkg/disk"
	"yr/pkg/yr"
)

// incompleteSuffix ends the name of an incomplete backup, so that it replaces no complete one.
const incompleteSuffix = ".incomplete"

// Backup writes the durable state of the cluster to a file, which appears when it
// is whole and on disk; "-" is standard output. local takes it from the master that is asked.
// A folder gets an incremental backup. An incomplete backup is kept too, but is an error.
func Backup(ctx context.Context, c *client.Client, path string, local bool, out *Output) error {
	if path == "-" {
		_, index, err := download(ctx, c, out.Out, local)
		if err != nil {
			return err
		}
		warnOfLasting(index, out)
		return checkComplete("backup", "the backup", index)
	}
	if info, err := os.Stat(path); strings.HasSuffix(path, "/") || err == nil && info.IsDir() {
		if local {
			return yr.E("backup", yr.ParamInvalid, "%s is a folder, and --local needs the name of a file", path)
		}
		return backupToFolder(ctx, c, path, out)
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	var n int64
	var index *backupset.Index
	began := false
	written := path
	err = disk.WriteFileAs(path, func(w io.Writer) (_ string, err error) {
		began = true
		n, index, err = download(ctx, c, w, local)
		switch {
		case n == 0 && !local && yr.CodeOf(err) == yr.Communication:
			err = fmt.Errorf("%w\nWithout a majority, `yr backup --local FILE` on a master saves what that master has",
				err)
		case n == 0 && err == nil:
			err = yr.E("backup", yr.Internal, "the leader sent nothing")
		case index.Incomplete() > 0:
			written += incompleteSuffix
		}
		return written, err
	})
	if !began {
		return yr.E("backup", yr.ParamInvalid, "%v", err)
	}
	if err != nil {
		return yr.Wrap("backup", yr.DiskFailed, err)
	}
	printBackup(written, n, index, out)
	return checkComplete("backup", fmt.Sprintf("%s is unchanged, and the new backup in %s", path, written), index)
}
