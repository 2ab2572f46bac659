package home

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"time"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// Versions lists those of a project, the latest first.
func (h *Home) Versions(project string) (all []*tasks.Version) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, v := range h.versions {
		if v.Project == project {
			all = append(all, v)
		}
	}
	slices.SortFunc(all, func(a, b *tasks.Version) int { return cmp.Compare(b.Order, a.Order) })
	return all
}

// Latest finds a function in the latest version that has one of this name, with or without its module in front.
func (h *Home) Latest(project, name string) (found *tasks.Function, _ error) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	var order uint32
	for _, v := range h.versions {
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

func qualified(f *tasks.Function) string { return f.Module + "." + f.Name }

// name is what a new function is called. Keys, schedules and limits go by it, so the plain name stays with the module that had it first.
func (h *Home) name(f *tasks.Function) string {
	if f.Module == "" {
		return f.Name
	}
	if same, _ := h.Latest(f.Project, qualified(f)); same != nil {
		return same.Name
	}
	if other, _ := h.Latest(f.Project, f.Name); other != nil && other.Module != "" {
		return qualified(f)
	}
	return f.Name
}

// Function finds that of a queue; nil: it is gone. Of another home's it has only the names and the tenant.
func (h *Home) Function(ctx context.Context, number tasks.Queue) (*tasks.Function, error) {
	if q := h.queue(number); q != nil {
		return q.f, nil
	}
	return h.foreign(ctx, number)
}

func (h *Home) queue(number tasks.Queue) *queue {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.queues[number]
}

// Deploy adds a version to a project.
func (h *Home) Deploy(ctx context.Context, project string, functions []*tasks.Function) (*tasks.Version, error) {
	v := &tasks.Version{Project: project, ID: "ver-" + digest(rand.Text()), Functions: functions}
	if err := checkVersion(v); err != nil {
		return nil, err
	}
	return ask(ctx, h, func() (*tasks.Version, error) {
		err := h.takesVersions(project)
		if err == nil {
			h.addVersion(v, nil, true)
		}
		return v, err
	})
}

// Declaration is a function with its code. Equal ones are one version.
type Declaration struct {
	Function tasks.Function `json:"function"`
	Code     []byte         `json:"code"`
	Deploy   bool           `json:"deploy"` // it becomes the latest although it is known, and Cron its schedule
	Cron     string         `json:"cron"`
	ByTask   bool           `json:"by_task"` // whose code may be old, so it becomes the latest only by Deploy
}

// Declare makes the version of a declaration, and its project, unless they exist.
func (h *Home) Declare(ctx context.Context, d Declaration) (*tasks.Function, error) {
	described, _ := json.Marshal(d.Function) // it sorts maps; what it refuses checkVersion does too
	v := &tasks.Version{
		Project: d.Function.Project, ID: "ver-" + digest(string(described), string(d.Code)), Declared: true, Functions: []*tasks.Function{&d.Function},
	}
	s := tasks.Schedule{Cron: d.Cron}
	err := cmp.Or(checkVersion(v), tasks.CheckRange("the size of the code", len(d.Code), 1, tasks.MaxValue))
	if err == nil && s.Cron != "" {
		s, err = s.After(tasks.TimeOf(h.opt.Now()))
	}
	if err != nil {
		return nil, err
	}
	return ask(ctx, h, func() (*tasks.Function, error) {
		if h.projects[v.Project] == nil {
			h.newProject(v.Project)
		}
		if err := h.takesVersions(v.Project); err != nil {
			return nil, err
		}
		if known := h.versions[v.ID]; known == nil {
			d.Function.Name = h.name(&d.Function)
			latest, _ := h.Latest(v.Project, d.Function.Name)
			h.addVersion(v, d.Code, d.Deploy || !d.ByTask || latest == nil)
		} else if *v = *known; d.Deploy {
			v.Order = h.numbers(1)
			h.saveVersion(v)
		}
		f := v.Functions[0]
		if s.Queue = f.Queue; d.Deploy {
			old := h.projects[f.Project].Schedules[f.Name]
			if s.Last = old.Last; old.Cron == s.Cron {
				s.Next = old.Next
			}
			h.schedule(f, s)
		}
		return f, nil
	})
}

func checkVersion(v *tasks.Version) error {
	const most = 2 << 20
	for _, f := range v.Functions {
		f.Project, f.Version = v.Project, v.ID
		if err := f.Check(); err != nil {
			return err
		}
	}
	if _, err := json.Marshal(v); err != nil {
		return tasks.Invalid("the options of a version: %v", err)
	}
	if size := len(encode(v)); size == 0 || size > most {
		return tasks.Invalid("names, options and variables of a version must be UTF-8, and at most %d bytes together", most)
	}
	return nil
}

func (h *Home) takesVersions(project string) error {
	p, err := h.Project(project)
	if err == nil && p.Deleted != 0 {
		return tasks.About(project, tasks.ErrDeleting)
	}
	return err
}

// numbers takes so many from the counter that all homes share, and returns the first.
func (h *Home) numbers(count int) uint32 {
	for {
		var last uint32
		r, found, err := h.opt.Records.Get(h.life, numberKey)
		if !h.check(err) || found && !h.check(decode(r, &last)) {
			return 0
		}
		_, taken, err := durable.CompareAndSet(h.life, h.opt.Records, numberKey, r.Revision, encode(last+uint32(count))) //nolint:gosec // a version is small
		if !h.check(err) || taken {
			return last + 1
		}
	}
}

func (h *Home) addVersion(v *tasks.Version, code []byte, latest bool) {
	v.Created = h.now
	number := h.numbers(len(v.Functions) + 1)
	for _, f := range v.Functions {
		f.Queue = tasks.Queue(number)
		if number++; h.share != Whole {
			h.reserve()
			h.put(queueKey(f.Queue), listed(f))
		}
	}
	if latest {
		v.Order = number
	}
	if code != nil {
		h.put(codePrefix+v.ID, code)
	}
	h.saveVersion(v)
}

func (h *Home) saveVersion(v *tasks.Version) {
	h.put(versionPrefix+v.ID, encode(v))
	h.commit()
	h.install(v)
}

func (h *Home) install(v *tasks.Version) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.versions[v.ID] = v
	for _, f := range v.Functions {
		if h.queues[f.Queue] == nil {
			h.queues[f.Queue] = h.newQueue(v, f)
		}
	}
}

// Prepare tries an environment in a worker, and keeps it for a day under the name of its Source.
func (s *Seat) Prepare(ctx context.Context, e tasks.Environment) error {
	value := encode(e)
	if value == nil {
		return tasks.Invalid("variables and requirements must be UTF-8")
	}
	if err := s.Hosts.Try(ctx, e); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	_, err := s.Records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: sourcePrefix + digest(e.Source), Value: value, TTL: 24 * time.Hour}}})
	return err
}

// Prepared finds such an environment.
func (s *Seat) Prepared(ctx context.Context, source string) (e tasks.Environment, found bool, err error) {
	found, err = read(ctx, s.Records, sourcePrefix+digest(source), &e)
	return e, found, err
}
