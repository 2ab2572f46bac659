package controller

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"yr/workloads/tasks"
)

// Catalog holds the projects, versions and queues of one shard. Its exported methods are safe for concurrent use.
type Catalog struct {
	store *store

	// The event loop holds mu to write the maps, and reads them without it. Projects and versions are replaced, never modified.
	mu       sync.RWMutex
	projects map[string]*tasks.Project
	versions map[string]*tasks.Version
	queues   map[tasks.Queue]*queue

	schedules map[string]*scheduleSet   // of every project
	current   map[string]*tasks.Version // the newest release of each application
}

func newCatalog(s *store) *Catalog {
	return &Catalog{
		store: s, projects: map[string]*tasks.Project{}, versions: map[string]*tasks.Version{}, queues: map[tasks.Queue]*queue{},
		schedules: map[string]*scheduleSet{}, current: map[string]*tasks.Version{},
	}
}

func (cat *Catalog) locked(f func()) {
	cat.mu.Lock()
	defer cat.mu.Unlock()
	f()
}

// Projects lists the shard's projects, newest first.
func (cat *Catalog) Projects() []*tasks.Project {
	cat.mu.RLock()
	defer cat.mu.RUnlock()
	return slices.SortedFunc(maps.Values(cat.projects), tasks.NewestFirst)
}

// Project looks up a project by name.
func (cat *Catalog) Project(name string) (*tasks.Project, error) {
	cat.mu.RLock()
	defer cat.mu.RUnlock()
	if p := cat.projects[name]; p != nil {
		return p, nil
	}
	return nil, tasks.About(name, tasks.ErrNoProject)
}

// Versions lists a project's versions, latest first.
func (cat *Catalog) Versions(project string) (all []*tasks.Version) {
	cat.mu.RLock()
	defer cat.mu.RUnlock()
	for _, v := range cat.versions {
		if v.Project == project {
			all = append(all, v)
		}
	}
	slices.SortFunc(all, func(a, b *tasks.Version) int { return cmp.Compare(b.Order, a.Order) })
	return all
}

// Latest returns the latest version of a function. The name may be qualified with the module. In an application's
// project, only the current release counts.
func (cat *Catalog) Latest(project, name string) (found *tasks.Function, _ error) {
	if release := cat.CurrentRelease(project); release != nil {
		if f := release.Function(name); f != nil {
			return f, nil
		}
		return nil, tasks.About(project+"/"+name, tasks.ErrNotReleased)
	}
	cat.mu.RLock()
	defer cat.mu.RUnlock()
	var order uint32
	for _, v := range cat.versions {
		if v.Project != project || found != nil && v.Order < order {
			continue
		}
		for _, f := range v.Functions {
			if f.Name == name || f.Module != "" && qualified(f) == name {
				found, order = f, v.Order
			}
		}
	}
	if found == nil {
		return nil, tasks.About(project+"/"+name, tasks.ErrNoFunction)
	}
	return found, nil
}

// inVersion finds the function with f's name in the given version, or in the latest if version is empty.
func (cat *Catalog) inVersion(f *tasks.Function, version string) (*tasks.Function, error) {
	if current := cat.CurrentRelease(f.Project); current != nil && cmp.Or(version, current.ID) == current.ID {
		return cat.Latest(f.Project, f.Name)
	}
	for _, v := range cat.Versions(f.Project) {
		for _, other := range v.Functions {
			if other.Name == f.Name && cmp.Or(version, v.ID) == v.ID {
				return other, nil
			}
		}
	}
	return nil, tasks.About(version, tasks.ErrNoVersion)
}

func (cat *Catalog) queue(number tasks.Queue) *queue {
	cat.mu.RLock()
	defer cat.mu.RUnlock()
	return cat.queues[number]
}

// uniqueName chooses the name of a new function. Idempotency keys, schedules and limits depend on the name, so the first module to use a
// plain name keeps it, and other modules get qualified names.
func (cat *Catalog) uniqueName(f *tasks.Function) string {
	if f.Module == "" {
		return f.Name
	}
	if same, _ := cat.Latest(f.Project, qualified(f)); same != nil {
		return same.Name
	}
	if other, _ := cat.Latest(f.Project, f.Name); other != nil && other.Module != "" {
		return qualified(f)
	}
	return f.Name
}

// startMakesLatest reports whether a new version that a program only starts becomes the latest of its function.
func (cat *Catalog) startMakesLatest(d *Declaration) bool {
	f := &d.Function
	latest, _ := cat.Latest(f.Project, f.Name)
	if latest == nil {
		return cat.CurrentRelease(f.Project) == nil
	}
	v := cat.versions[latest.Version]
	if d.ByTask || v.Release != 0 {
		return false
	}
	_, scheduled := cat.schedules[f.Project].byName[f.Name] // releases up to 0.2.0 did not set Deployed
	return d.ReplacesDeployed || !v.Deployed && !scheduled
}

func (cat *Catalog) isPaused(q *queue) bool {
	return slices.Contains(cat.projects[q.function.Project].Paused, q.function.Name)
}

func (cat *Catalog) checkDeployable(project string) error {
	p, err := cat.Project(project)
	if err == nil && p.Deleted != 0 {
		return tasks.About(project, tasks.ErrDeleting)
	}
	return err
}

// readyToPurge reports whether a project is being deleted and all its invocations have ended.
func (cat *Catalog) readyToPurge(p *tasks.Project) bool {
	if p.Deleted == 0 {
		return false
	}
	for _, q := range cat.queues {
		if q.function.Project == p.Name && q.stats.Open > 0 {
			return false
		}
	}
	return true
}

// superseded reports whether a declared version is old, and is neither the latest nor used by a schedule.
func (cat *Catalog) superseded(v *tasks.Version, now tasks.Time) bool {
	if v.Release != 0 {
		return cat.isReplaced(v, now)
	}
	if !v.Declared || now.Since(v.Created) < unusedTTL {
		return false
	}
	f := v.Functions[0]
	latest, _ := cat.Latest(v.Project, f.Name)
	return latest != f && cat.schedules[v.Project].byName[f.Name].Queue != f.Queue
}

func (cat *Catalog) newProject(name string, now tasks.Time) *tasks.Project {
	cat.locked(func() { cat.schedules[name] = newScheduleSet(nil) })
	return cat.saveProject(tasks.Project{Name: name, Created: now, Retention: tasks.DefaultRetention})
}

func (cat *Catalog) saveProject(p tasks.Project) *tasks.Project {
	cat.putProject(p, nil)
	cat.store.commit()
	cat.locked(func() { cat.projects[p.Name] = &p })
	return &p
}
