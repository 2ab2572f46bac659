package doctor

// The checklist's points about backups: that recent ones exist, and that the newest can be restored.

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"yr/master/backup"
	"yr/pkg/backupset"
	"yr/pkg/datadir"
	"yr/pkg/disk"
	"yr/pkg/yr"
)

// restoreTimeout bounds reading a backup twice and unpacking it.
const restoreTimeout = time.Hour

// storedBackup is the newest scheduled backup that this master's storage has.
type storedBackup struct {
	storage backupset.Storage // nil if the node has no schedule
	name    string            // empty if there is no backup
	taken   time.Time
	survey  backupset.Survey
}

func (cl cluster) newestBackup(ctx context.Context) (b storedBackup, err error) {
	if b.storage, err = backup.NewStorage(cl.settings.Backups); b.storage == nil {
		return b, err
	}
	membership, err := datadir.ReadMembership(cl.settings.DataDir)
	if err != nil {
		return b, err
	}
	set := backupset.Set{Storage: b.storage, Name: string(membership.Cluster)}
	taken, err := set.Times(ctx, time.Now())
	if len(taken) > 0 {
		b.taken = taken[len(taken)-1]
		b.name = set.Archive(b.taken)
		b.survey, _ = set.Survey(ctx, taken) // an unreadable backup is not complete
	}
	return b, err
}

// roles reports whether this node is a master, and which master leads.
func (cl cluster) roles() (isMaster bool, leader yr.Node) {
	if i := slices.IndexFunc(cl.nodes, func(n yr.NodeView) bool { return n.Leader }); i >= 0 {
		leader = cl.nodes[i].ID
	}
	return slices.ContainsFunc(cl.nodes, func(n yr.NodeView) bool { return n.ID == cl.name && n.Master }), leader
}

func (cl cluster) checkBackups(ctx context.Context, c check) error {
	isMaster, leader := cl.roles()
	if !isMaster {
		c.add(warning, "not checked, because only masters take backups", "run this command on each master too")
		return nil
	}
	b, err := cl.newestBackup(ctx)
	if err != nil {
		return err
	}
	s := &cl.settings.Backups
	age := time.Since(b.taken)
	isOverdue := b.name == "" || age > max(2*s.Interval, time.Minute)
	switch {
	case b.storage == nil:
		c.add(problem, "the cluster has no schedule of backups", `run yr config set 'values.backup.dir="/backup"', or name a bucket`)
	case isOverdue && leader != cl.name && s.Dir != "": // the masters need not share the directory
		c.add(warning, s.Dir+" has no recent backup on this master", fmt.Sprintf("run this command on the leader, %s, which takes them", leader))
	case isOverdue:
		c.add(problem, "there is no backup from the last two intervals", "wait for the first one; `yr health` on the leader reports a failure")
	case b.survey.LastComplete.IsZero():
		c.add(problem, "no scheduled backup is complete", backupset.IncompleteAdvice)
	case b.survey.LastComplete.Before(b.taken):
		c.add(problem, fmt.Sprintf("%s is incomplete, and the last complete backup is %s old",
			b.name, time.Since(b.survey.LastComplete).Round(time.Second)), backupset.IncompleteAdvice)
	default:
		c.ok("%s is %s old", b.name, age.Round(time.Second))
	}
	if s.Dir != "" && disk.SameFileSystem(s.Dir, cl.settings.DataDir) {
		c.add(warning, s.Dir+" is on the same disk as the data", "name a directory on another disk, or copy it to another machine")
	}
	return nil
}

// checkRestore does what `yr restore` does, in a temporary directory. It starts no node there, because that would run
// the backup's tasks a second time.
func (cl cluster) checkRestore(ctx context.Context, c check) error {
	isMaster, leader := cl.roles()
	if !isMaster {
		return nil
	}
	b, err := cl.newestBackup(ctx)
	if err != nil {
		return err
	}
	if b.name == "" {
		s := problem
		if b.storage != nil && leader != cl.name {
			s = warning
		}
		c.add(s, "this master has no scheduled backup to restore", "schedule backups, and run this command on the leader")
		return nil
	}
	archive, err := b.storage.Open(ctx, b.name)
	if err != nil {
		return err
	}
	defer func() { _ = archive.Close() }()
	// Lasting folders can be large. In a directory they are verified but not unpacked, and in a bucket they are not read.
	lasting := backup.Lasting{Beside: cl.settings.Backups.Dir, Skip: cl.settings.Backups.Dir == ""}
	contents, err := backup.Verify(ctx, archive, lasting)
	if err != nil {
		c.add(problem, b.name+" cannot be restored: "+err.Error(), "check the storage, and take a backup with `yr backup FILE` now")
		return nil
	}
	if err := unpackOnTrial(ctx, archive, contents.RecordsBytes); err != nil {
		return err
	}
	if contents.Lasting.Incomplete() > 0 {
		c.add(problem, strings.Join(contents.Warnings, "; "), backupset.IncompleteAdvice)
		return nil
	}
	if len(contents.Warnings) > 0 {
		c.add(warning, strings.Join(contents.Warnings, "; "), "start the nodes that have these files, and wait for the next backup")
	}
	c.ok("%s was verified, and unpacked into a temporary directory", b.name)
	if lasting.Skip && contents.Lasting != nil && len(contents.Lasting.Applications) > 0 {
		c.add(warning, "the lasting folders in the bucket were not read", "download the backup with its folder, and run `yr backup verify`")
	}
	return nil
}

func unpackOnTrial(ctx context.Context, archive io.ReadSeeker, recordsBytes int64) error {
	if free, _ := disk.Space(os.TempDir()); free < 2*recordsBytes {
		return fmt.Errorf("%s has %d MiB free, and the trial needs %d MiB; set TMPDIR", os.TempDir(), free>>20, recordsBytes>>19)
	}
	dir, err := os.MkdirTemp("", "yr_doctor_")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if _, err := archive.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return backup.Restore(ctx, archive, dir, backup.Lasting{Skip: true})
}
