package cli

// Incremental backups into a folder, and what commands say about the lasting folders of a backup.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"yr/gateway/client"
	"yr/pkg/backupset"
	"yr/pkg/disk"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// backupToFolder adds a backup to a folder, and removes the chunks of the backups that the user has deleted.
func backupToFolder(ctx context.Context, c *client.Client, dir string, out *Output) error {
	lock, err := lockBackups(dir)
	if err != nil {
		return yr.Wrap("backup", yr.ParamInvalid, err)
	}
	defer lock.Close()
	set, now := backupset.Set{Storage: backupset.Directory(dir), Name: "manual"}, time.Now()
	if _, err := os.Stat(filepath.Join(dir, set.Archive(now))); err == nil { // names count in seconds
		retry.Sleep(ctx, time.Until(now.Truncate(time.Second).Add(time.Second)))
		now = now.Add(time.Second)
	}
	added, err := set.Add(ctx, now, c.BackupSince)
	if err != nil {
		return yr.Wrap("backup", yr.DiskFailed, err)
	}
	path := filepath.Join(dir, set.Archive(now))
	printBackup(path, added.Bytes, added.Index, out)
	if err := set.Prune(ctx); err != nil {
		out.Warnf("%v", err)
	}
	return checkComplete("backup", path, added.Index)
}

func lockBackups(dir string) (*os.File, error) {
	if err := disk.MakeDir(dir); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(filepath.Join(dir, ".yr-lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = yr.E(dir, yr.AlreadyRunning, "another `yr backup` is writing to this folder; try again later")
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// download writes a self-contained backup, and returns its size and its index.
func download(ctx context.Context, c *client.Client, to io.Writer, local bool) (int64, *backupset.Index, error) {
	r, w := io.Pipe()
	var index *backupset.Index
	unread := make(chan error)
	go func() {
		var err error
		index, err = backupset.FindIndex(r)
		_, _ = io.Copy(io.Discard, r)
		unread <- err
	}()
	n, err := c.Backup(ctx, io.MultiWriter(to, w), local)
	_ = w.Close()
	if failure := <-unread; err == nil && n > 0 {
		err = yr.Wrap("read the index of the backup", yr.Communication, failure)
	}
	return n, index, err
}

// checkComplete fails if a backup lacks lasting files. The error's sentence begins with subject.
func checkComplete(op, subject string, index *backupset.Index) error {
	if index.Incomplete() == 0 {
		return nil
	}
	return yr.E(op, yr.Unavailable, "%s is incomplete: it lacks the files that the warnings name. "+
		"`yr restore` accepts it, but keep the last complete backup. For a complete one, %s",
		subject, backupset.IncompleteAdvice)
}

func printBackup(path string, bytes int64, index *backupset.Index, out *Output) {
	out.Printf("%s written, %s; it holds the cluster's state, so keep it as carefully as the token.\n%s"+
		"It does not hold files outside lasting folders, or databases on other servers.\n"+
		"A restore needs the cluster's present token; keep that in another place.\n",
		path, size(uint64(bytes)), Lines(describeLasting(index))) //nolint:gosec // a length
	warnOfLasting(index, out)
}

func describeLasting(index *backupset.Index) (text string) {
	if index == nil {
		return ""
	}
	for _, a := range index.Applications {
		if !a.Taken.IsZero() {
			text += fmt.Sprintf("It has the files of %v, from node %s.\n", a, a.Node)
		}
	}
	if text != "" && index.Folder != "" {
		text += "Their contents are in the folder " + index.Folder + " beside it, so always copy both.\n"
	}
	return text
}

func warnOfLasting(index *backupset.Index, out *Output) {
	for _, warning := range index.Warnings() {
		out.Warnf("%s", warning)
	}
}
