package cli

import (
	"context"
	"fmt"
	"io"
	"path/filepath"

	"yr/gateway/client"
	"yr/pkg/disk"
	"yr/pkg/yr"
)

// Backup writes the durable state of the cluster to a file, which appears when it
// is whole and on disk; "-" is standard output. local takes it from the master that is asked.
func Backup(ctx context.Context, c *client.Client, path string, local bool, out *Output) error {
	if path == "-" {
		_, err := c.Backup(ctx, out.Out, local)
		return err
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	var n int64
	began := false
	err = disk.WriteFile(path, func(w io.Writer) (err error) {
		began = true
		n, err = c.Backup(ctx, w, local)
		switch {
		case n == 0 && !local && yr.CodeOf(err) == yr.Communication:
			return fmt.Errorf("%w\nWithout a majority, `yr backup --local FILE` on a master saves what that master has", err)
		case n == 0 && err == nil:
			return yr.E("backup", yr.Internal, "the leader sent nothing")
		}
		return err
	})
	if !began {
		return yr.E("backup", yr.ParamInvalid, "%v", err)
	}
	if err != nil {
		return yr.Wrap("backup", yr.DiskFailed, err)
	}
	out.Printf("%s written, %s; it holds the cluster's state, so keep it as carefully as the token.\n"+
		"It does not hold the files of applications (lasting folders and $YR_APP_DATA) or your own databases.\n"+
		"A restore needs the cluster's present token; keep that in another place.\n", path, size(uint64(n))) //nolint:gosec // a length
	return nil
}
