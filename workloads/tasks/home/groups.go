package home

import (
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// Groups and their lines are in the records only. One that has room for the next in its line is noted there too.

// regroup is the part of save for an invocation with a group.
func (h *Home) regroup(q *queue, old, v *tasks.Invocation) {
	name, g := digest(q.f.Project, q.f.Name, v.Group), new(tasks.Group)
	h.get(groupPrefix+name, g)
	before := *g
	if g.Follow(old.Turn, v, &q.f.Policy, h.now); g.Tail > before.Tail {
		h.put(lineKey(name, before.Tail), encode(v.ID))
	}
	if *g != before {
		h.saveGroup(name, g, q.f.Project)
	}
}

func (h *Home) saveGroup(name string, g *tasks.Group, project string) {
	w := durable.Write{Key: groupPrefix + name, Value: encode(g)}
	switch line := g.Head < g.Tail; {
	case line && g.HasRoom():
		h.put(roomyPrefix+name, []byte(project))
		h.roomy[name] = project
	case line || g.Open > 0:
	case g.Next > h.now: // only its rate is left to remember
		w.TTL = time.Duration(g.Next.Since(h.now)+1) * time.Second
	default:
		w = durable.Write{Key: w.Key, Delete: true}
	}
	h.write(w)
}

// admit gives their turns to those that are next in groups with room.
func (h *Home) admit() {
	for name, project := range h.roomy {
		for h.admitNext(name, project) {
			continue
		}
		h.remove(roomyPrefix + name)
		delete(h.roomy, name)
	}
}

func (h *Home) admitNext(name, project string) bool {
	h.reserve()
	var id tasks.ID
	g := new(tasks.Group)
	if !h.get(groupPrefix+name, g) || g.Head == g.Tail || !g.HasRoom() {
		return false
	}
	h.get(lineKey(name, g.Head), &id)
	h.remove(lineKey(name, g.Head))
	g.Head++
	if old := h.load(id); old != nil && old.Turn == tasks.Held { // or it was cancelled in the line
		h.put(groupPrefix+name, encode(g))
		v := old.Clone()
		g.Admit(v, h.now)
		h.save(old, v)
	} else {
		h.saveGroup(name, g, project)
	}
	return h.life.Err() == nil
}

func (h *Home) restoreGroups() {
	for r := range h.all(roomyPrefix) {
		if project := string(r.Value); h.owns(project) {
			h.roomy[strings.TrimPrefix(r.Key, roomyPrefix)] = project
		}
	}
}
