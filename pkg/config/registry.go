package config

import (
	"fmt"
	"strconv"
	"time"
)

// Registry bounds the masters' etcd, in etcd's own terms.
type Registry struct {
	QuotaBytes       int64
	CompactMode      string // revision or periodic
	CompactRetention string // revisions; for periodic, hours or a duration
}

// registry reads etcd.args. Released versions ignored these keys, so an invalid value
// causes only a warning, and the default applies.
func (r *reader) registry() Registry {
	usual := r.c.defaults["etcd"].(map[string]any)["args"].(map[string]any)
	read := func(name, want string, good func(string) bool) string {
		text := r.text("etcd", "args", name)
		if good(text) {
			return text
		}
		if text != "" {
			r.noEffect("etcd.args."+name, fmt.Sprintf("%.40q is not %s; %v is used", text, want, usual[name]))
		}
		return fmt.Sprint(usual[name])
	}
	whole := func(text string) bool {
		_, err := strconv.ParseUint(text, 10, 63)
		return err == nil
	}
	var g Registry
	g.QuotaBytes, _ = strconv.ParseInt(read("quota-backend-bytes", "a whole number of bytes", whole), 10, 64)
	g.CompactMode = read("auto-compaction-mode", "revision or periodic", func(text string) bool { return text == "revision" || text == "periodic" })
	g.CompactRetention = read("auto-compaction-retention", "a whole number, or in periodic mode a duration", func(text string) bool {
		d, err := time.ParseDuration(text)
		return whole(text) || err == nil && d >= 0 && g.CompactMode == "periodic"
	})
	return g
}
