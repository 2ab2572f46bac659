package launch

// Workers' logs are rotated while they grow, and removed some time after their workers have ended.

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/config"
	"yr/pkg/logfile"
	"yr/pkg/session"
	"yr/pkg/share"
	"yr/pkg/yr"
)

const (
	// rotateEvery is how often sizes are checked. A log exceeds its limit by what its worker prints in that time.
	rotateEvery = 2 * time.Second
	// rotatePerWorker lengthens that interval on a node with many workers, each of which costs two system calls.
	rotatePerWorker = 4 * time.Millisecond
	// readGrace is how long an ended worker's log stays whatever the number and size of the others: its driver may still read it.
	readGrace = time.Minute
)

// logCleaner applies the limits to one directory. One goroutine uses it.
type logCleaner struct {
	dir, runDir string
	limits      config.WorkerLogs
	log         zerolog.Logger

	tenants *sync.Map // Launcher.logTenants

	running map[string]bool      // the workers at the last rotation
	ended   map[string]time.Time // when each worker was first seen to have ended; a silent worker's files are older
}

// endedLogs are the files of one worker that has ended.
type endedLogs struct {
	worker string
	names  []string
	bytes  int64
	tenant yr.Tenant // empty for a worker of an earlier daemon
}

// tendLogs runs until the launcher closes.
func (l *Launcher) tendLogs() {
	c := &logCleaner{dir: l.opt.LogDir, runDir: l.opt.RunDir, limits: l.opt.Logs, log: l.opt.Log, tenants: &l.logTenants}
	tick := time.NewTicker(rotateEvery)
	defer tick.Stop()
	for cleaned := time.Now(); ; {
		select {
		case <-l.ctx.Done():
			return
		case now := <-tick.C:
			c.limits = l.logLimits()
			c.rotate()
			tick.Reset(max(rotateEvery, time.Duration(len(c.running))*rotatePerWorker))
			if every := c.limits.CleanEvery; every > 0 && now.Sub(cleaned) >= every {
				c.expire(now)
				cleaned = now
				unlinkExpiredLogs(c.dir)
			}
		}
	}
}

// live lists the workers that have a run file, which includes those that an earlier daemon started.
func (c *logCleaner) live() (map[string]bool, error) {
	entries, err := os.ReadDir(c.runDir)
	workers := make(map[string]bool, len(entries))
	for _, e := range entries {
		if worker, ok := strings.CutSuffix(e.Name(), ".json"); ok {
			workers[worker] = true
		}
	}
	return workers, err
}

// rotate checks the logs of the workers that run, or have ended since the last time.
func (c *logCleaner) rotate() {
	if c.limits.FileBytes == 0 {
		return
	}
	live, _ := c.live() // the next time, then
	for worker := range c.running {
		if !live[worker] {
			c.rotateWorker(worker)
		}
	}
	for worker := range live {
		c.rotateWorker(worker)
	}
	c.running = live
}

func (c *logCleaner) rotateWorker(worker string) {
	for _, stream := range []string{".out", ".err"} {
		path := filepath.Join(c.dir, "runtime-"+worker+stream)
		if info, err := os.Lstat(path); err != nil || info.Size() <= c.limits.FileBytes {
			continue
		}
		if err := logfile.Rotate(path, logfile.Limits{Size: c.limits.FileBytes, Files: c.limits.Files}); err != nil {
			c.log.Warn().Err(err).Str("worker", worker).Msg("a worker's log could not be rotated")
		}
	}
}

// expire removes the logs of ended workers that are beyond the limits: the oldest of the tenants that have the most.
func (c *logCleaner) expire(now time.Time) {
	entries, err := os.ReadDir(c.dir)
	live, liveErr := c.live() // afterwards, so that a worker that starts meanwhile counts as live
	if err = cmp.Or(err, liveErr); err != nil {
		c.log.Warn().Err(err).Msg("old logs of workers could not be removed")
		return
	}
	list := c.newestFirst(entries, live, now)
	files, bytes := map[yr.Tenant]int64{}, map[yr.Tenant]int64{}
	for _, logs := range list {
		files[logs.tenant] += int64(len(logs.names))
		bytes[logs.tenant] += logs.bytes
	}
	maxFiles, maxBytes := share.Level(files, int64(c.limits.MaxFiles)), share.Level(bytes, c.limits.MaxBytes)
	for _, logs := range slices.Backward(list) {
		age, l := now.Sub(c.ended[logs.worker]), c.limits
		tooMany := l.MaxFiles > 0 && files[logs.tenant] > maxFiles || l.MaxBytes > 0 && bytes[logs.tenant] > maxBytes
		files[logs.tenant] -= int64(len(logs.names))
		bytes[logs.tenant] -= logs.bytes
		if age > l.MaxAge || tooMany && age >= readGrace {
			for _, name := range logs.names {
				_ = os.Remove(filepath.Join(c.dir, name))
			}
			delete(c.ended, logs.worker)
			c.tenants.Delete(logs.worker)
		}
	}
	for _, e := range entries {
		c.expireWorkerList(e, live, now)
	}
}

// newestFirst groups the files of ended workers, and brings c.ended up to date.
func (c *logCleaner) newestFirst(entries []os.DirEntry, live map[string]bool, now time.Time) (list []*endedLogs) {
	ended := make(map[string]time.Time, len(c.ended))
	for _, e := range entries { // sorted, so the files of a worker are adjacent
		rest, ok := strings.CutPrefix(e.Name(), "runtime-")
		worker, extension, _ := strings.Cut(rest, ".")
		if !ok || live[worker] || !strings.HasPrefix(extension, "out") && !strings.HasPrefix(extension, "err") {
			continue
		}
		if len(list) == 0 || list[len(list)-1].worker != worker {
			known, _ := c.tenants.Load(worker)
			tenant, _ := known.(yr.Tenant)
			list = append(list, &endedLogs{worker: worker, tenant: tenant})
			ended[worker] = cmp.Or(c.ended[worker], now)
		}
		logs := list[len(list)-1]
		logs.names = append(logs.names, e.Name())
		if info, err := e.Info(); err == nil {
			logs.bytes += info.Size()
		}
	}
	c.ended = ended
	slices.SortStableFunc(list, func(a, b *endedLogs) int { return ended[b.worker].Compare(ended[a.worker]) })
	return list
}

// hasFiles reports whether a worker has a run file or a log. It may have started since the directories were read.
func (c *logCleaner) hasFiles(worker string) bool {
	_, runErr := os.Lstat(filepath.Join(c.runDir, worker+".json"))
	_, logErr := os.Lstat(filepath.Join(c.dir, "runtime-"+worker+".out"))
	return !os.IsNotExist(runErr) || !os.IsNotExist(logErr)
}

// expireWorkerList removes the workers that neither run nor have a log from a job's list, and then an empty list.
func (c *logCleaner) expireWorkerList(e os.DirEntry, live map[string]bool, now time.Time) {
	job, isList := strings.CutPrefix(strings.TrimSuffix(e.Name(), ".jsonl"), "workers-")
	if !isList {
		return
	}
	_ = session.TrimRoll(c.dir, job, func(w session.RollEntry) bool { // on failure, the list only stays longer
		return live[w.Worker] || !c.ended[w.Worker].IsZero() || c.hasFiles(w.Worker)
	})
	if info, err := e.Info(); err != nil || now.Sub(info.ModTime()) < readGrace {
		return
	}
	workers, _, err := session.ReadRoll(c.dir, job, 0)
	if err == nil && !slices.ContainsFunc(workers, func(w session.RollEntry) bool { return live[w.Worker] || !c.ended[w.Worker].IsZero() }) {
		_ = os.Remove(filepath.Join(c.dir, e.Name()))
	}
}
