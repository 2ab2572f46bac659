package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/rs/zerolog"

	"yr/pkg/peer"
	"yr/pkg/yr"
)

// askTenant and a tenant's name follow the ID in a bulk request. The ID's home responds with a referral to itself if the
// ID is that tenant's, and with an error if not.
const askTenant = "t"

// prefixes implements route.Prefixes. Objects and instances outlive their sessions and the daemon, so the tenants of all
// the node's sessions stay in a file until the node stops.
type prefixes struct {
	others *others // nil on a standalone node
	tag    yr.Tag
	path   string
	log    zerolog.Logger

	tenants sync.Map // yr.Prefix -> yr.Tenant; also what other nodes have confirmed
}

func (p *prefixes) load(dir string) {
	p.path = filepath.Join(dir, "tenants")
	text, _ := os.ReadFile(p.path)
	for line := range strings.Lines(string(text)) {
		var name, tenant string
		_, malformed := fmt.Sscanf(line, "%s %q", &name, &tenant)
		if prefix, err := yr.ParsePrefix(name); err == nil && malformed == nil {
			p.tenants.Store(prefix, yr.Tenant(tenant))
		}
	}
}

func (p *prefixes) Record(prefix yr.Prefix, tenant yr.Tenant) {
	if _, known := p.tenants.LoadOrStore(prefix, tenant); known {
		return
	}
	file, err := os.OpenFile(p.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil {
		defer file.Close()
		_, err = fmt.Fprintf(file, "%s %q\n", prefix, tenant)
	}
	if err != nil {
		p.log.Warn().Err(err).Msg("a restarted daemon will not know the tenant of a session's objects")
	}
}

func (p *prefixes) Check(id yr.ID, tenant yr.Tenant) error {
	owner, known := p.tenants.Load(id.Prefix())
	if owner == tenant {
		return nil
	}
	if !known && p.others != nil && id.Tag() != p.tag && p.homeConfirms(id, tenant) {
		p.tenants.Store(id.Prefix(), tenant)
		return nil
	}
	return yr.E("session", yr.Unauthorized, "%s does not belong to tenant %s, or the node that made it is gone or does not isolate tenants", id, tenant)
}

func (p *prefixes) homeConfirms(id yr.ID, tenant yr.Tenant) bool {
	ctx, cancel := context.WithTimeout(context.Background(), restoreTimeout)
	defer cancel()
	home, err := p.others.Locate(ctx, id.Tag())
	if err == nil {
		err = p.others.fetchWithRetry(ctx, home, id.String()+askTenant+string(tenant), func(int64) ([]byte, error) { return nil, errors.ErrUnsupported })
	}
	_, confirmed := errors.AsType[peer.Referral](err)
	return confirmed
}
