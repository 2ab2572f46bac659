package controller

// The audit finds what collection was not told about, because a controller crashed, two shards raced, or a release
// before 0.5 owned the shard. It reads keys of holds and values, and no invocation that holds nothing.

import (
	"strings"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// auditInterval is the time between audits. A controller also audits when it starts, and when a retention shrinks.
const auditInterval tasks.Seconds = 86400

func (c *Controller) audit() {
	c.walk(c.auditHolds)
	c.walk(c.auditValues)
	c.walk(c.auditProjects)
}

func (c *Controller) auditHolds(from string) string {
	page := c.store.page(holdPrefix, from, pageSize)
	c.reviewHolds(page.Records, func(id tasks.ID) bool { return !c.locator.isRemote(id) })
	return nextPage(page)
}

// auditValues gives an expiry entry to each value that is not held, and may expire before the next audit.
func (c *Controller) auditValues(from string) string {
	page := c.store.page(usePrefix, from, pageSize)
	for _, r := range page.Records {
		var used tasks.Time
		name, q := strings.TrimPrefix(r.Key, usePrefix), c.Catalog.queues[queueIn(r.Key)]
		if q == nil {
			return usePrefix + (queueIn(r.Key) + 1).Prefix()
		}
		c.store.check(decode(r, &used))
		expiresSoon := used < c.cutoff(q.function.Project).Add(auditInterval) || c.isInFuture(used)
		if expiresSoon && !c.store.hasCommitted(holdersOf(name)) {
			c.store.reserve()
			q.putValueExpiry(name, min(used, c.clusterNow))
		}
	}
	return nextPage(page)
}

// auditProjects deletes the records under projectDataPrefix of projects that no longer exist.
func (c *Controller) auditProjects(from string) string {
	known := map[string]bool{}
	for name := range c.Catalog.projects {
		known[digest(name)] = true
	}
	for range pageSize {
		first := c.store.page(projectDataPrefix, from, 1).Records
		if len(first) == 0 {
			return ""
		}
		project, _, _ := strings.Cut(strings.TrimPrefix(first[0].Key, projectDataPrefix), "/")
		prefix := projectDataPrefix + project + "/"
		isOwn := c.shard == Unsharded || c.shard == shardOfDigest(project)
		if isOwn && !known[project] {
			c.store.removePage(prefix)
			return prefix
		}
		from = durable.PrefixEnd(prefix)
	}
	return from
}
