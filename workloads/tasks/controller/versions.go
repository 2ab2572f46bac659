package controller

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"time"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// maxVersionBytes bounds a version without its code. A release may be larger, since each function lists the packages.
const maxVersionBytes = 2 << 20

func qualified(f *tasks.Function) string { return f.Module + "." + f.Name }

// Function returns a queue's function, or nil if it was deleted. For a queue of another shard, only the names and the tenant are set.
func (c *Controller) Function(ctx context.Context, number tasks.Queue) (*tasks.Function, error) {
	if q := c.Catalog.queue(number); q != nil {
		return q.function, nil
	}
	return c.locator.remoteFunction(ctx, number)
}

// Deploy adds a version to a project.
func (c *Controller) Deploy(ctx context.Context, project string, functions []*tasks.Function) (*tasks.Version, error) {
	v := &tasks.Version{Project: project, ID: "ver-" + digest(rand.Text()), Functions: functions}
	if err := checkVersion(v, maxVersionBytes); err != nil {
		return nil, err
	}
	return call(ctx, c, func() (*tasks.Version, error) {
		err := c.Catalog.checkDeployable(project)
		if c.Catalog.CurrentRelease(project) != nil {
			err = tasks.About(project, tasks.ErrApplication)
		}
		if err == nil && len(functions) > 0 {
			err = c.checkSpace(functions[0], recordOverhead)
		}
		if err == nil {
			c.addVersion(v, nil, true)
		}
		return v, err
	})
}

// Declaration is a function with its code. Equal declarations map to the same version.
type Declaration struct {
	Function tasks.Function `json:"function"`
	Code     []byte         `json:"code"`
	Deploy   bool           `json:"deploy"` // make the version the latest even if it exists, and set its schedule to Cron
	Cron     string         `json:"cron"`
	ByTask   bool           `json:"by_task"` // declared by a task, whose code may be outdated, so only Deploy makes it the latest

	ReplacesDeployed bool `json:"replaces_deployed"` // a new version becomes the latest without Deploy, as in 0.2.0

	CronInput     []byte `json:"cron_input"`
	CronArguments string `json:"cron_arguments"` // CronInput in readable form
}

// Declare creates the version and the project of a declaration, unless they exist.
func (c *Controller) Declare(ctx context.Context, d Declaration) (*tasks.Function, error) {
	described, _ := json.Marshal(d.Function) // JSON sorts map keys; checkVersion reports any error
	v := &tasks.Version{
		Project: d.Function.Project, ID: "ver-" + digest(string(described), string(d.Code)), Declared: true, Functions: []*tasks.Function{&d.Function},
	}
	s := tasks.Schedule{Cron: d.Cron, Input: d.CronInput, Arguments: d.CronArguments}
	err := cmp.Or(checkVersion(v, maxVersionBytes), tasks.CheckRange("the size of the code", len(d.Code), 1, tasks.MaxValue))
	if err == nil {
		err = s.CheckPeriod(d.Function.Edition())
	}
	if err == nil && s.Cron != "" {
		s, err = s.After(tasks.TimeOf(c.opt.Now()))
	}
	if err != nil {
		return nil, err
	}
	return call(ctx, c, func() (*tasks.Function, error) {
		if c.Catalog.versions[v.ID] == nil {
			if err := c.checkSpace(&d.Function, len(d.Code)); err != nil {
				return nil, err
			}
		}
		if c.Catalog.projects[v.Project] == nil {
			c.Catalog.newProject(v.Project, c.now)
		}
		if err := c.Catalog.checkDeployable(v.Project); err != nil {
			return nil, err
		}
		if d.Deploy && c.Catalog.CurrentRelease(v.Project) != nil {
			return nil, tasks.About(v.Project, tasks.ErrApplication)
		}
		if d.Deploy {
			if err := c.Catalog.schedules[v.Project].checkRoom(c.Catalog.uniqueName(&d.Function), s); err != nil {
				return nil, err
			}
		}
		if known := c.Catalog.versions[v.ID]; known == nil {
			d.Function.Name = c.Catalog.uniqueName(&d.Function)
			v.Deployed = d.Deploy
			c.addVersion(v, d.Code, d.Deploy || c.Catalog.startMakesLatest(&d))
		} else {
			*v = *known
			if d.Deploy {
				v.Order, v.Deployed = c.store.allocateNumbers(1), true
				c.saveVersion(v)
			}
		}
		f := v.Functions[0]
		s.Queue = f.Queue
		if d.Deploy {
			c.Catalog.setSchedule(f.Project, f.Name, s.Replacing(c.Catalog.schedules[f.Project].byName[f.Name]))
		}
		return f, nil
	})
}

func checkVersion(v *tasks.Version, limit int) error {
	for _, f := range v.Functions {
		f.Project, f.Version = v.Project, v.ID
		if err := f.Check(); err != nil {
			return err
		}
	}
	if _, err := json.Marshal(v); err != nil {
		return tasks.Invalid("the options of a version: %v", err)
	}
	if size := len(encode(v)); size == 0 || size > limit {
		return tasks.Invalid("names, options and variables of a version must be UTF-8, and at most %d bytes together", limit)
	}
	return nil
}

func (c *Controller) addVersion(v *tasks.Version, code []byte, latest bool) {
	c.numberVersion(v, latest)
	if code != nil {
		c.store.put(codePrefix+v.ID, code)
	}
	c.saveVersion(v)
}

// numberVersion gives a new version its queues and its order.
func (c *Controller) numberVersion(v *tasks.Version, latest bool) {
	v.Created = c.now
	number := c.store.allocateNumbers(len(v.Functions) + 1)
	for _, f := range v.Functions {
		f.Queue = tasks.Queue(number)
		number++
		if c.shard != Unsharded {
			c.store.reserve()
			c.store.put(queueKey(f.Queue), directoryEntry(f))
		}
	}
	if latest {
		v.Order = number
	}
}

func (c *Controller) saveVersion(v *tasks.Version) {
	c.store.put(versionPrefix+v.ID, encode(v))
	c.store.commit()
	c.install(v)
	if v.Release != 0 {
		c.Catalog.followCurrentRelease(v.Project)
	}
}

func (c *Controller) install(v *tasks.Version) {
	c.Catalog.locked(func() {
		c.Catalog.versions[v.ID] = v
		c.Catalog.noteRelease(v)
		for _, f := range v.Functions {
			if c.Catalog.queues[f.Queue] == nil {
				c.Catalog.queues[f.Queue] = c.newQueue(v, f)
			}
		}
	})
}

// Prepare validates an environment in a worker, and stores it for a day under its Source.
func (el *Elector) Prepare(ctx context.Context, e tasks.Environment) error {
	value := encode(e)
	if value == nil {
		return tasks.Invalid("variables and requirements must be UTF-8")
	}
	if err := el.Hosts.Validate(ctx, e); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	_, err := el.Records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: sourcePrefix + digest(e.Source), Value: value, TTL: 24 * time.Hour}}})
	return err
}

// Prepared looks up an environment that Prepare stored.
func (el *Elector) Prepared(ctx context.Context, source string) (e tasks.Environment, found bool, err error) {
	found, err = read(ctx, el.Records, sourcePrefix+digest(source), &e)
	return e, found, err
}
