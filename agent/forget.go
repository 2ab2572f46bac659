package agent

// What a node remembers of ended work is bounded by number. On a quiet node, this file bounds it by age.

import (
	"maps"
	"os"
	"path/filepath"
	"time"

	"yr/pkg/yr"
)

// HistoryAge is the time between two calls of ForgetEnded.
const HistoryAge = 30 * 24 * time.Hour

// ForgetEnded forgets the calls, instances, workers and sessions that had already ended at the previous call.
func (a *Agent) ForgetEnded() {
	a.router.ForgetEnded()
	a.owners.ForgetEnded()
	a.launched.forgetEnded(func(worker yr.ID) bool {
		_, err := os.Lstat(filepath.Join(a.opt.LogDir, "runtime-"+worker.String()+".out"))
		return os.IsNotExist(err)
	})
}

// forgetEnded counts a worker as ended once its log is gone.
func (l *tenantLauncher) forgetEnded(logIsGone func(worker yr.ID) bool) {
	l.mu.Lock()
	generations := []map[string]launchedWorker{maps.Clone(l.older), maps.Clone(l.recent)}
	l.mu.Unlock()
	gone := map[yr.ID]bool{}
	for _, generation := range generations {
		for _, w := range generation {
			gone[w.id] = logIsGone(w.id)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, generation := range []*map[string]launchedWorker{&l.older, &l.recent} {
		kept := map[string]launchedWorker{} // a new map, because maps do not shrink
		for name, w := range *generation {
			if !w.ended || !gone[w.id] {
				w.ended = gone[w.id]
				kept[name] = w
			}
		}
		*generation = kept
	}
}
