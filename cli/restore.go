//go:build linux && !client

package cli

// Reads backups, which needs the masters' storage engines.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"time"

	"yr/master/backup"
	"yr/pkg/datadir"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// VerifyBackup checks a backup and says what it holds. "-" is standard input. token may be empty.
func VerifyBackup(ctx context.Context, path, token string, out *Output) error {
	from := os.Stdin
	if path != "-" {
		var err error
		if from, err = openBackup(path); err != nil {
			return err
		}
		defer from.Close()
	}
	c, err := backup.Verify(ctx, from, backup.Lasting{Beside: folderOf(path)})
	if err == nil && token != "" {
		err = c.CheckToken(token)
	}
	if err != nil {
		return err
	}
	warnOfLasting(c.Lasting, out)
	if incomplete := checkComplete("verify the backup", path, c.Lasting); incomplete != nil {
		return errors.Join(out.Value(c, func() { out.Printf("%s", Lines(describeBackup(c))) }), incomplete)
	}
	return out.Value(c, func() { out.Printf("%s is intact. %s", path, Lines(describeBackup(c))) })
}

// folderOf returns the folder of a backup, also if a link such as "latest" names it.
func folderOf(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return filepath.Dir(path)
}

func openBackup(path string) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, yr.E("read the backup", yr.ParamInvalid, "%v", err)
	}
	return f, nil
}

// openBackupFile opens a backup that is to be read several times.
func openBackupFile(path string) (*os.File, error) {
	if st, err := os.Stat(path); err == nil && !st.Mode().IsRegular() {
		return nil, yr.E("restore", yr.ParamInvalid,
			"%s is not a backup: it is no file. In a folder of backups, name one of the files yr-*.tar", path)
	}
	return openBackup(path)
}

func describeBackup(c backup.Contents) string {
	text := fmt.Sprintf("It has %s of records, and was taken at %s", size(uint64(c.RecordsBytes)), c.Taken.UTC().Format(time.RFC3339)) //nolint:gosec // a length
	if c.Cluster != "" {
		text += fmt.Sprintf(" by master %s of cluster %s", c.Node, c.Cluster)
	}
	if c.Local {
		text += ", without a majority, so it may lack the last acknowledged writes"
	}
	if c.Needs != "" {
		text += fmt.Sprintf(".\nA restore needs yr %s or later", c.Needs)
	}
	if c.Token != "" {
		text += ", and the token with the fingerprint " + c.Token
	}
	return text + ".\n" + describeLasting(c.Lasting)
}

// Restore verifies a backup and unpacks it into an unused data directory, where the next `yr start --master` begins a
// new cluster from it.
func Restore(ctx context.Context, path string, place DataDirOptions, skipLasting bool, out *Output) error {
	from, err := openBackupFile(path)
	if err != nil {
		return err
	}
	defer from.Close()
	lasting := backup.Lasting{Beside: folderOf(path), Skip: skipLasting}
	c, err := backup.Verify(ctx, from, lasting)
	if err != nil {
		return err
	}
	dir, lock, err := place.lock(out)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := checkUnused(dir); err != nil {
		return err
	}
	if err := backup.Restore(ctx, io.NewSectionReader(from, 0, math.MaxInt64), dir, lasting); err != nil {
		return err
	}
	if skipLasting {
		c.Lasting = nil
	} else {
		warnOfLasting(c.Lasting, out)
		warnOfSurvivors(c, out)
	}
	out.Printf("%s is restored in %s. %s`yr start --master` on this data directory begins a new cluster from it.\n"+
		"Give it the old token (--token-file): environments and code in the backup are encrypted with it.\n", path, dir, Lines(describeBackup(c)))
	return nil
}

// warnOfSurvivors names the nodes that may have outlived the master, with newer files than the backup's.
func warnOfSurvivors(c backup.Contents, out *Output) {
	if c.Lasting == nil {
		return
	}
	for _, a := range c.Lasting.Applications {
		if a.Node != c.Node && !a.Taken.IsZero() {
			out.Warnf("%v will run on this node, with the backup's files. If node %s will join with newer ones, "+
				"run `yr reset-node` here, and restore with --skip-lasting", a, a.Node)
		}
	}
}

// checkUnused refuses a data directory in which a node has run, or a backup has been restored.
func checkUnused(dir string) error {
	if m, err := datadir.ReadMembership(dir); err != nil || m.Unfinished == backup.Restoring {
		return err
	}
	for _, name := range []string{datadir.RegistryDir, datadir.RecordsDir, datadir.IdentityFile, filepath.Base(session.RestoreFile(dir))} {
		if exists(filepath.Join(dir, name)) {
			return yr.E("restore", yr.KeyExists,
				"the data directory %s is in use: it holds %s. Choose an empty one with %s, or set its contents aside with `yr reset-node`", dir, name, datadir.Option)
		}
	}
	return nil
}
