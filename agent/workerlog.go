package agent

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/rs/zerolog"

	"yr/pkg/yr"
)

// The names of the files of each workerLog have their own prefix.
const (
	workerPrefix         = "worker~"
	poolWorkerPrefix     = workerPrefix + "pool~"
	instanceWorkerPrefix = workerPrefix + "instance~"
)

// workerLog is a workers.Log with one empty file for each worker, beside those of the sessions. The files need
// no sync, because the calls that they protect end with the machine.
type workerLog struct {
	files  *sessionFiles
	prefix string
	log    zerolog.Logger
}

func (l workerLog) path(worker yr.ID, job yr.Job) string {
	return filepath.Join(l.files.dir, l.prefix+worker.String()+"."+url.PathEscape(string(job)))
}

func (l workerLog) Add(worker yr.ID, job yr.Job) {
	if err := os.WriteFile(l.path(worker, job), nil, 0o600); err != nil {
		l.log.Warn().Err(err).
			Msg("a worker could not be noted; after a crash of the daemon, its call may run twice or its instance be lost")
	}
}

func (l workerLog) Remove(worker yr.ID, job yr.Job) { _ = os.Remove(l.path(worker, job)) }

func (l workerLog) Workers() map[yr.ID]yr.Job {
	entries, _ := os.ReadDir(l.files.dir) // the agent has just created it
	workers := make(map[yr.ID]yr.Job)
	for _, e := range entries {
		name, isWorker := strings.CutPrefix(e.Name(), l.prefix)
		id, escaped, _ := strings.Cut(name, ".")
		worker, badID := yr.ParseID(id)
		job, badJob := url.PathUnescape(escaped)
		if isWorker && badID == nil && badJob == nil {
			workers[worker] = yr.Job(job)
		}
	}
	return workers
}
