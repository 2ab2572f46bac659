package logs

import (
	"os"
	"slices"
	"time"

	"yr/pkg/session"
	"yr/pkg/yr"
)

// servicesRoll has the instances of services that have run on this node, each with its function's URN as its class.
// They enter it themselves: sdk/python/yr/_service/files.py.
const servicesRoll = "yr_services"

// maxInstances of a node are listed: the last ones that were started.
const maxInstances = 100

// Instance is one of a service that has left a log.
type Instance struct {
	Worker  string    `json:"worker"`
	URN     string    `json:"urn"`
	Printed time.Time `json:"printed"` // last
	Alive   bool      `json:"alive"`
}

// Instances lists those of some functions that run, or have printed something.
func (r Reader) Instances(wanted func(yr.URN) bool) (found []Instance, err error) {
	entries, _, err := session.ReadRoll(r.Dir, servicesRoll, 0)
	for _, e := range slices.Backward(entries) {
		if u, err := yr.ParseURN(e.Class); err != nil || !wanted(u) {
			continue
		}
		in := Instance{Worker: e.Worker, URN: e.Class, Alive: validWorker(e.Worker) && r.Alive(e.Worker)}
		for _, s := range []Stream{Out, Err} {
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

// Of returns what tells the functions that a name means: all versions if it has none, and a whole service if it ends with @.
func Of(name yr.URN) func(yr.URN) bool {
	return func(u yr.URN) bool {
		service, _ := u.Service()
		return u.Tenant == name.Tenant && (u.Name == name.Name || yr.ServiceName(service, "") == name.Name) && (name.Version == "" || u.Version == name.Version)
	}
}
