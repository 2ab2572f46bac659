package logs

import (
	"os"
	"path/filepath"
	"slices"

	"yr/gateway/httpapi"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// maxInstances limits the list to a node's most recently started instances.
const maxInstances = 100

// Instances lists the instances of the wanted functions that are running or have printed something.
func (r Reader) Instances(wanted func(yr.URN) bool) (found []httpapi.LogInstance, err error) {
	entries, _, err := session.ReadRoll(r.Dir, session.ServicesRoll, 0)
	for _, e := range slices.Backward(entries) {
		if u, err := yr.ParseURN(e.Class); err != nil || !wanted(u) {
			continue
		}
		in := httpapi.LogInstance{Worker: e.Worker, URN: e.Class, Alive: validWorker(e.Worker) && r.Alive(e.Worker)}
		for _, s := range []httpapi.LogStream{Out, Err} {
			path, _ := r.path(e.Worker, s)
			if info, err := os.Lstat(path); err == nil && info.Size() > 0 && info.ModTime().After(in.Printed) {
				in.Printed = info.ModTime()
			}
		}
		if in.Alive || !in.Printed.IsZero() {
			found = append(found, in)
		}
		if len(found) == maxInstances {
			break
		}
	}
	return found, yr.Wrap("read the roll of services", yr.DiskFailed, err)
}

// HasRunFile reports whether the launcher's directory shows a worker as running.
func HasRunFile(dir, worker string) bool {
	_, err := os.Lstat(filepath.Join(dir, worker+".json"))
	return err == nil
}
