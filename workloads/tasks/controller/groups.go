package controller

import (
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// Groups and their queues exist only in the records. A group that can admit its next invocation also has a key under admittablePrefix.

// updateGroup applies the change of an invocation to its group.
func (c *Controller) updateGroup(q *queue, old, v *tasks.Invocation) {
	name, g := digest(q.function.Project, q.function.Name, v.Group), new(tasks.Group)
	c.store.get(groupPrefix+name, g)
	before := *g
	g.Update(old.Admission, v, q.limits, c.now)
	if g.Tail > before.Tail {
		c.store.put(groupQueueKey(name, before.Tail), encode(v.ID))
	}
	if *g != before {
		c.saveGroup(name, g, q.function.Project)
	}
}

func (c *Controller) saveGroup(name string, g *tasks.Group, project string) {
	w := durable.Write{Key: groupPrefix + name, Value: encode(g)}
	switch queued := g.Head < g.Tail; {
	case queued && g.CanAdmit():
		c.store.put(admittablePrefix+name, []byte(project))
		c.admittable[name] = project
	case queued || g.Open > 0:
	case g.Next > c.now: // the group is empty, but its rate limit still applies
		w.TTL = time.Duration(g.Next.Since(c.now)+1) * time.Second
	default:
		w = durable.Write{Key: w.Key, Delete: true}
	}
	c.store.write(w)
}

// admit admits queued invocations in all groups that are below their limits.
func (c *Controller) admit() {
	for name, project := range c.admittable {
		for c.admitNext(name, project) {
			continue
		}
		c.store.remove(admittablePrefix + name)
		delete(c.admittable, name)
	}
}

func (c *Controller) admitNext(name, project string) bool {
	c.store.reserve()
	var id tasks.ID
	g := new(tasks.Group)
	if !c.store.get(groupPrefix+name, g) || g.Head == g.Tail || !g.CanAdmit() {
		return false
	}
	c.store.get(groupQueueKey(name, g.Head), &id)
	c.store.remove(groupQueueKey(name, g.Head))
	g.Head++
	if old := c.load(id); old != nil && old.Admission == tasks.Held { // otherwise it was canceled while queued
		c.store.put(groupPrefix+name, encode(g))
		v := old.Clone()
		g.Admit(v, c.now)
		c.save(old, v)
	} else {
		c.saveGroup(name, g, project)
	}
	return c.ctx.Err() == nil
}

func (c *Controller) restoreGroups() {
	for r := range c.store.all(admittablePrefix) {
		if project := string(r.Value); c.locator.owns(project) {
			c.admittable[strings.TrimPrefix(r.Key, admittablePrefix)] = project
		}
	}
}
