package config

import (
	"strconv"
	"time"
)

// Registry bounds the masters' etcd, in etcd's own terms.
type Registry struct {
	QuotaBytes       int64
	CompactMode      string // revision or periodic
	CompactRetention string // revisions; for periodic, hours or a duration
}

func (r *reader) registry() Registry {
	mode, retention := []string{"etcd", "args", "auto-compaction-mode"}, []string{"etcd", "args", "auto-compaction-retention"}
	g := Registry{
		QuotaBytes:  int64(min(r.atLeast(0, "etcd", "args", "quota-backend-bytes"), 1<<62)),
		CompactMode: r.text(mode...), CompactRetention: r.text(retention...),
	}
	if g.CompactMode != "revision" && g.CompactMode != "periodic" {
		r.fail(wrong(mode, g.CompactMode, "revision or periodic"))
	}
	if _, err := strconv.ParseUint(g.CompactRetention, 10, 63); err != nil {
		if d, err := time.ParseDuration(g.CompactRetention); err != nil || d < 0 || g.CompactMode != "periodic" {
			r.fail(wrong(retention, g.CompactRetention, `a whole number, 0 or more; in periodic mode also a duration, as in "30m"`))
		}
	}
	return g
}
