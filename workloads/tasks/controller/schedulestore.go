package controller

// The storage of schedules. A project's schedules have one of two forms, and one transaction switches between them.
//
// In the combined form, which all releases read, they are in the project's record and under schedulePrefix. In the
// separate form, each has its own record, and the record under schedulePrefix is separateMark.

import (
	"bytes"
	"container/heap"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/workloads/tasks"
)

const (
	// smallSchedules is the size in bytes up to which a project's schedules stay combined.
	smallSchedules = 4 << 10
	// combineInterval is how often a master looks for separate schedules while an older release is a member.
	combineInterval = 10 * time.Second
)

// separateMark has a format that 0.4.0 refuses, so such a master cannot run the project without its schedules.
var separateMark = []byte{format + 1}

// scheduleSet holds the schedules of one project. Only the event loop uses it, except for committed.
type scheduleSet struct {
	byName    map[string]tasks.Schedule
	committed *scheduleList // what lists show; protected by Catalog.mu
	bytes     int           // the sum of Schedule.Size
	times     runTimes      // may have outdated entries

	separate  bool
	leftovers bool     // records of an earlier separate form may exist
	unwritten []string // during the change to the separate form, the schedules that may lack their record
}

// scheduleRecord is a schedule in the separate form.
type scheduleRecord struct {
	Name     string         `json:"name"`
	Schedule tasks.Schedule `json:"schedule"`
}

type runTime struct {
	at   tasks.Time
	name string
}

// runTimes is a heap with the earliest time first.
type runTimes = minHeap[runTime]

func (t runTime) Before(other runTime) bool { return t.at < other.at }

func newScheduleSet(all map[string]tasks.Schedule) *scheduleSet {
	set := &scheduleSet{byName: map[string]tasks.Schedule{}, leftovers: true}
	for name, s := range all {
		set.update(name, s)
	}
	set.committed = &scheduleList{maps.Clone(set.byName), slices.Sorted(maps.Keys(set.byName))}
	return set
}

// update replaces a schedule in memory. An empty Cron removes the schedule.
func (set *scheduleSet) update(name string, s tasks.Schedule) {
	set.bytes += s.Size(name) - set.byName[name].Size(name)
	assignSchedule(set.byName, name, s)
	heap.Push(&set.times, runTime{s.Next, name})
	if len(set.times) > 2*len(set.byName) {
		set.times = nil
		for name, s := range set.byName {
			heap.Push(&set.times, runTime{s.Next, name})
		}
	}
}

func assignSchedule(all map[string]tasks.Schedule, name string, s tasks.Schedule) {
	if s.Cron == "" {
		delete(all, name)
	} else {
		all[name] = s
	}
}

// firstDue returns the name of the schedule that has been due for the longest time, or "".
func (set *scheduleSet) firstDue(now tasks.Time) string {
	for len(set.times) > 0 && set.times[0].at <= now {
		first := set.times[0]
		if s, ok := set.byName[first.name]; ok && !s.Paused && s.Next == first.at {
			return first.name
		}
		heap.Pop(&set.times)
	}
	return ""
}

// setSchedule replaces a schedule. An empty Cron removes the schedule.
func (cat *Catalog) setSchedule(project, name string, s tasks.Schedule) {
	cat.stageSchedule(project, name, s)
	cat.putProject(*cat.projects[project], nil)
	cat.store.reserve()
}

// stageSchedule is like setSchedule, but the caller must call putProject in the same transaction.
func (cat *Catalog) stageSchedule(project, name string, s tasks.Schedule) {
	set := cat.schedules[project]
	set.update(name, s)
	if set.separate || len(set.unwritten) > 0 {
		cat.putScheduleRecord(project, name)
	}
	cat.store.afterCommit(func() { cat.locked(func() { set.committed.update(name, s) }) })
}

func (cat *Catalog) putScheduleRecord(project, name string) {
	key := schedulesOf(project) + digest(name)
	if s, ok := cat.schedules[project].byName[name]; ok {
		cat.store.put(key, encode(scheduleRecord{name, s}))
	} else {
		cat.store.remove(key)
	}
}

// replaceSchedules replaces all schedules of a project. They get the combined form, in which any number fits into
// one transaction. The caller must call putProject next.
func (cat *Catalog) replaceSchedules(project string, all map[string]tasks.Schedule) {
	cat.store.commit()
	set := newScheduleSet(all)
	committed := set.committed
	set.committed = cat.schedules[project].committed
	cat.locked(func() { cat.schedules[project] = set })
	cat.store.afterCommit(func() { cat.locked(func() { set.committed = committed }) })
}

// putProject adds a project to the next transaction. release is the version of all its schedules if that version is
// not installed yet, and otherwise nil.
//
// A master of 0.2.0 would run a schedule wrongly if it is paused, has arguments or is not named after its function.
// Such schedules are in the record under schedulePrefix, which that release does not read.
func (cat *Catalog) putProject(p tasks.Project, release *tasks.Version) {
	set := cat.schedules[p.Name]
	if set.separate {
		cat.store.put(projectPrefix+p.Name, encode(p))
		cat.store.put(schedulePrefix+p.Name, separateMark) // combineStored relies on a new revision with each change
		return
	}
	hasFunctionName := func(name string, q tasks.Queue) bool {
		if release == nil {
			return cat.queues[q].function.Name == name
		}
		f := release.Function(name)
		return f != nil && f.Queue == q
	}
	plain, extended := map[string]tasks.Schedule{}, map[string]tasks.Schedule{}
	for name, s := range set.byName {
		if s.Paused || len(s.Input) > 0 || !hasFunctionName(name, s.Queue) {
			extended[name] = s
		} else {
			plain[name] = s
		}
	}
	p.Schedules = plain
	cat.store.put(projectPrefix+p.Name, encode(p))
	if len(extended) > 0 {
		cat.store.put(schedulePrefix+p.Name, encode(extended))
	} else {
		cat.store.remove(schedulePrefix + p.Name)
	}
}

// restoreSchedules loads the schedules of all projects. A master of 0.2.0 may have replaced those under
// schedulePrefix, or deleted their version.
func (cat *Catalog) restoreSchedules() {
	stored := map[string]durable.Record{}
	for r := range cat.store.all(schedulePrefix) {
		stored[strings.TrimPrefix(r.Key, schedulePrefix)] = r
	}
	for name, p := range cat.projects {
		var err error
		all := map[string]tasks.Schedule{}
		r, found := stored[name]
		separate := bytes.Equal(r.Value, separateMark)
		if separate {
			all, err = readSeparate(cat.store.ctx, cat.store.records, name)
		} else if found {
			err = decode(r, &all)
		}
		if !cat.store.check(err) {
			return
		}
		maps.DeleteFunc(all, func(_ string, s tasks.Schedule) bool { return p.Deleted != 0 || cat.queues[s.Queue] == nil })
		maps.Copy(all, p.Schedules)
		set := newScheduleSet(all)
		set.separate, set.leftovers = separate, !separate
		cat.schedules[name], p.Schedules = set, nil
	}
}

func readSeparate(ctx context.Context, records durable.Store, project string) (map[string]tasks.Schedule, error) {
	all := map[string]tasks.Schedule{}
	for r, err := range durable.All(ctx, records, schedulesOf(project)) {
		var one scheduleRecord
		if err == nil {
			err = decode(r, &one)
		}
		if err != nil {
			return nil, err
		}
		all[one.Name] = one.Schedule
	}
	return all, nil
}

// convertSchedules takes one bounded step toward the form that a project's schedules should have. It reports whether
// there was anything to do.
func (cat *Catalog) convertSchedules(project string, maySeparate bool) bool {
	set := cat.schedules[project]
	wantsSeparate := maySeparate && set.bytes > smallSchedules
	switch {
	case !wantsSeparate && (set.separate || len(set.unwritten) > 0):
		cat.combineSchedules(project)
	case set.leftovers:
		set.leftovers = cat.store.removePage(schedulesOf(project))
	case wantsSeparate && !set.separate:
		if len(set.unwritten) == 0 {
			set.unwritten = slices.Collect(maps.Keys(set.byName))
		}
		cat.store.reserve()
		for len(set.unwritten) > 0 && cat.store.hasRoom(1) {
			cat.putScheduleRecord(project, set.unwritten[0])
			set.unwritten = set.unwritten[1:]
		}
		if len(set.unwritten) == 0 {
			set.separate, set.unwritten = true, nil
			cat.putProject(*cat.projects[project], nil)
		}
	default:
		return false
	}
	cat.store.reserve()
	return true
}

func (cat *Catalog) combineSchedules(project string) {
	set := cat.schedules[project]
	set.separate, set.unwritten, set.leftovers = false, nil, true
	cat.store.reserve()
	cat.putProject(*cat.projects[project], nil)
}

// prepareHandover leaves all schedules in the combined form, because the next owner may be of any release.
func (c *Controller) prepareHandover() error {
	c.leaving = true
	for project, set := range c.Catalog.schedules {
		if set.separate {
			c.Catalog.combineSchedules(project)
		}
	}
	c.store.reserve()
	return nil
}

func (o *Options) hasOlderMember() bool {
	return o.Require != nil && o.Require("a record for each schedule", "0.5") != nil
}

// combineForOlderMembers lets a master of 0.4.0 take over from an owner that crashed before it saw that master join.
func (el *Elector) combineForOlderMembers(ctx context.Context) {
	for retry.Sleep(ctx, combineInterval) {
		if !el.hasOlderMember() {
			continue
		}
		if err := combineStored(ctx, el.Records); err != nil && ctx.Err() == nil {
			el.Log.Warn().Err(err).Msg("schedules could not be stored for an older master; this is tried again")
		}
	}
}

// combineStored gives all schedules the combined form. It needs no ownership: the separate records stay, and a live
// owner's next change makes them valid again.
func combineStored(ctx context.Context, records durable.Store) error {
	for r, err := range durable.All(ctx, records, schedulePrefix) {
		if err != nil {
			return err
		}
		if !bytes.Equal(r.Value, separateMark) {
			continue
		}
		all, err := readSeparate(ctx, records, strings.TrimPrefix(r.Key, schedulePrefix))
		if err != nil {
			return err
		}
		if _, _, err := durable.CompareAndSet(ctx, records, r.Key, r.Revision, encode(all)); err != nil {
			return err
		}
	}
	return nil
}
