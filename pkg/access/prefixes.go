package access

import (
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/rs/zerolog"

	"yr/pkg/yr"
)

// recentPrefixes is how many of the latest prefixes stay known although nothing on this node has them. A program can
// still name an instance that has ended, and should be told so instead of being refused.
const recentPrefixes = 20_000

// prefixes has the tenant of each session of this node. Objects and instances outlive their sessions and the daemon, so
// the tenants are also in a file.
type prefixes struct {
	path  string
	log   zerolog.Logger
	inUse func() map[yr.Prefix]bool // takes the router's lock; returns nil while the node recovers

	tenants sync.Map // yr.Prefix -> yr.Tenant; also what other nodes have confirmed

	mu    sync.Mutex         // guards changes of tenants and the file, and the fields below
	order []yr.Prefix        // the keys of tenants, the oldest first
	ended map[yr.Prefix]bool // true: nothing had it at the last ForgetEnded
	added int                // since the last Trim
}

// Load reads what an earlier daemon has recorded in a directory.
func (p *prefixes) Load(dir string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.path = filepath.Join(dir, "tenants")
	text, _ := os.ReadFile(p.path)
	for prefix, tenant := range parsePrefixes(text) {
		p.add(prefix, tenant)
	}
}

// parsePrefixes is the inverse of prefixes.lines.
func parsePrefixes(text []byte) iter.Seq2[yr.Prefix, yr.Tenant] {
	return func(yield func(yr.Prefix, yr.Tenant) bool) {
		for line := range strings.Lines(string(text)) {
			name, quoted, _ := strings.Cut(strings.TrimSpace(line), " ")
			tenant, malformed := strconv.Unquote(quoted)
			if prefix, err := yr.ParsePrefix(name); err == nil && malformed == nil && !yield(prefix, yr.Tenant(tenant)) {
				return
			}
		}
	}
}

// add reports whether the prefix is new.
func (p *prefixes) add(prefix yr.Prefix, tenant yr.Tenant) bool {
	_, known := p.tenants.LoadOrStore(prefix, tenant)
	if !known {
		p.order = append(p.order, prefix)
		p.added++
	}
	return !known
}

func (p *prefixes) tenantOf(prefix yr.Prefix) yr.Tenant {
	known, _ := p.tenants.Load(prefix)
	tenant, _ := known.(yr.Tenant)
	return tenant
}

// Record notes the tenant of a session.
func (p *prefixes) Record(prefix yr.Prefix, tenant yr.Tenant) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.add(prefix, tenant) {
		return
	}
	file, err := os.OpenFile(p.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil {
		defer file.Close()
		_, err = file.Write(p.lines(prefix))
	}
	if err != nil {
		p.log.Warn().Err(err).Msg("a restarted daemon will not know the tenant of a session's objects")
	}
}

func (p *prefixes) lines(list ...yr.Prefix) (text []byte) {
	for _, prefix := range list {
		text = fmt.Appendf(text, "%s %q\n", prefix, p.tenantOf(prefix))
	}
	return text
}

// Trim forgets old prefixes that are not in use, if there are many. The caller must not hold the router's lock.
func (p *prefixes) Trim() {
	p.mu.Lock()
	due := p.added >= recentPrefixes
	p.mu.Unlock()
	if !due {
		return
	}
	if used := p.inUse(); used != nil {
		p.forgetOld(used)
	}
}

// forgetOld keeps the used and the recent prefixes.
func (p *prefixes) forgetOld(used map[yr.Prefix]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keepOnly(func(i int, prefix yr.Prefix) bool { return used[prefix] || i >= len(p.order)-recentPrefixes })
}

// ForgetEnded forgets the prefixes that nothing had at the previous call either.
func (p *prefixes) ForgetEnded() {
	used := p.inUse()
	if used == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keepOnly(func(_ int, prefix yr.Prefix) bool { return used[prefix] || !p.ended[prefix] })
	p.ended = map[yr.Prefix]bool{}
	for _, prefix := range p.order {
		p.ended[prefix] = !used[prefix]
	}
}

// keepOnly forgets the other prefixes, also in the file. p.mu is held.
func (p *prefixes) keepOnly(keep func(position int, prefix yr.Prefix) bool) {
	var kept []yr.Prefix
	for i, prefix := range p.order {
		if keep(i, prefix) {
			kept = append(kept, prefix)
		} else {
			p.tenants.Delete(prefix)
		}
	}
	p.order, p.added = kept, 0
	err := os.WriteFile(p.path+".new", p.lines(kept...), 0o600)
	if err == nil {
		err = os.Rename(p.path+".new", p.path)
	}
	if err != nil {
		p.log.Warn().Err(err).Msg("the file of the sessions' tenants could not be shortened")
	}
}
