package daemon

// What this node has of a tenant, and how that is deleted. tenantremovals.go decides when.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"yr/pkg/datadir"
	"yr/pkg/disk"
	"yr/pkg/quota"
	"yr/pkg/retry"
	"yr/pkg/session"
	"yr/pkg/yr"
	"yr/stream/journal"
)

const endWorkTimeout = time.Minute

// removalMarks is in a YR_APPS_DIR, which nodes may share. It has an empty file for each removal that was applied there.
const removalMarks = "+removed"

// tenantFiles are the files that one removal deletes on this node.
type tenantFiles struct {
	d       *Daemon
	tenant  yr.Tenant
	removed time.Time
	streams []string // the directories of its durable streams; set only while no journal is open
}

func (d *Daemon) streamDirs() (map[yr.Tenant][]string, error) {
	return journal.Directories(filepath.Join(d.plan.Settings.DataDir, datadir.StreamsDir))
}

func (f tenantFiles) hasWorkers() bool { return f.d.launcher != nil && f.d.plan.Settings.Data == nil }

// markFile returns "" if the lasting folders are this node's own.
func (f tenantFiles) markFile() string {
	dir := f.d.plan.Settings.WorkerEnv["YR_APPS_DIR"]
	if dir == "" || !f.hasWorkers() {
		return ""
	}
	return filepath.Join(dir, removalMarks, fmt.Sprint(f.tenant, "+", f.removed.UnixNano()))
}

// markedRemovals returns the time of each name's last removal from the shared lasting folders.
func (d *Daemon) markedRemovals() map[yr.Tenant]time.Time {
	times := map[yr.Tenant]time.Time{}
	anyMark := tenantFiles{d: d}.markFile()
	if anyMark == "" {
		return times
	}
	marks, _ := os.ReadDir(filepath.Dir(anyMark)) // it is missing until the first removal
	for _, mark := range marks {                  // the later times of a name come last
		name, digits, _ := strings.Cut(mark.Name(), "+")
		if nanoseconds, err := strconv.ParseInt(digits, 10, 64); err == nil {
			times[yr.Tenant(name)] = time.Unix(0, nanoseconds)
		}
	}
	return times
}

// isMarked reports whether a node has deleted the shared lasting folders already. Those that exist are a later tenant's.
func (f tenantFiles) isMarked() (bool, error) {
	_, err := os.Lstat(f.markFile())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func (f tenantFiles) mark() error {
	path := f.markFile()
	if path == "" {
		return nil
	}
	dir := filepath.Dir(path)
	return errors.Join(disk.MakeDir(dir), os.WriteFile(path, nil, 0o600), disk.SyncDir(dir))
}

// dirs leaves out caches and logs.
func (f tenantFiles) dirs(withLasting bool) []string {
	if !f.hasWorkers() {
		return f.streams
	}
	l := f.d.launcher
	dirs := slices.Concat(f.streams, l.PrivateDirs(f.tenant), l.Layers().DirsOf(f.tenant))
	if withLasting {
		dirs = append(dirs, l.TenantDir(f.tenant))
	}
	return dirs
}

// changedAfter returns a file of the tenant that has changed after a time, or "".
func (f tenantFiles) changedAfter(since time.Time) (found string) {
	marked, _ := f.isMarked() // remove reports the error
	for _, dir := range f.dirs(!marked) {
		_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			var st syscall.Stat_t
			if found == "" && syscall.Lstat(path, &st) == nil && time.Unix(st.Ctim.Unix()).After(since) {
				found = path
			}
			if found != "" {
				return fs.SkipAll
			}
			return nil
		})
	}
	return found
}

// endWork ends the instances and streams of a tenant that is suspended on this node. It returns when they and the
// tenant's workers are gone.
func (f tenantFiles) endWork(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, endWorkTimeout)
	defer cancel()
	for {
		f.d.agent.EndTenant(f.tenant)
		streams, err := f.d.streamDirs()
		runs := slices.ContainsFunc(f.d.agent.Running(), func(w quota.Worker) bool { return w.Tenant == f.tenant })
		if err == nil && !runs && len(streams[f.tenant]) == 0 {
			return nil
		}
		if !retry.Sleep(ctx, 100*time.Millisecond) {
			return errors.Join(errors.New("its workers or streams have not ended"), err)
		}
	}
}

// closeConnections ends the sessions that the node's workloads have for the tenant, retires its shared memory, and
// deletes its sockets.
func (f tenantFiles) closeConnections() error {
	select {
	case <-f.d.gatewayOpen: // the list of clients is complete
		for _, clients := range f.d.clients {
			clients.CloseTenant(f.tenant)
		}
		f.d.agent.RetireTenant(f.tenant)
	default:
	}
	return f.d.tenantSockets.remove(f.tenant)
}

// remove ends the leftover processes of the tenant, and deletes its copies of code, environments, shared and lasting
// folders, home, disks of sandboxes and workers' logs. Its workers must have ended. It can be repeated after a failure.
func (f tenantFiles) remove(ctx context.Context) error {
	marked, err := f.isMarked()
	if err == nil {
		err = f.removeAll(ctx, marked)
	}
	if err != nil {
		return err
	}
	return f.mark()
}

func (f tenantFiles) removeAll(ctx context.Context, keepLasting bool) error {
	d := f.d
	err := f.closeConnections()
	for _, dir := range f.streams {
		err = errors.Join(err, journal.RemoveDirectory(dir))
	}
	if !f.hasWorkers() {
		return err
	}
	logs := []string{d.plan.Dir.Logs()}
	for _, dir := range d.earlierSessions() {
		logs = append(logs, session.Dir{Path: dir}.Logs())
	}
	err = errors.Join(err, d.launcher.RemoveTenant(ctx, f.tenant, logs, keepLasting),
		d.launcher.Layers().RemoveTenant(f.tenant), d.packages.RemoveCopies(f.tenant))
	if d.storedLogs != nil {
		err = errors.Join(err, d.storedLogs.DropTenant(ctx, f.tenant))
	}
	return err
}

// setAside moves the files that are later than the removal out of every tenant's reach, and returns where they are.
// It deletes caches and logs. Of the nodes that share lasting folders, only the first moves those.
func (f tenantFiles) setAside(ctx context.Context) (places []string, _ error) {
	marked, err := f.isMarked()
	if err != nil {
		return nil, err
	}
	namesByParent := map[string][]string{}
	for _, dir := range f.dirs(marked || f.markFile() == "") {
		parent := f.d.plan.Settings.DataDir
		name, isInside := strings.CutPrefix(dir, parent+string(filepath.Separator))
		if !isInside {
			parent, name = filepath.Split(dir)
		}
		namesByParent[parent] = append(namesByParent[parent], name)
	}
	for parent, names := range namesByParent {
		aside, err := datadir.SetAside(parent, names...)
		if err != nil {
			return nil, err
		}
		if aside != "" {
			places = append(places, aside)
		}
	}
	f.streams = nil
	if err = f.removeAll(ctx, true); err == nil && marked {
		err = os.Remove(f.markFile())
	}
	return places, err
}
