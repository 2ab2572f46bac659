package agent

// Who a session is: an administrator, or one tenant. Its socket or its token decides.

import (
	"cmp"
	"context"
	"net"

	"yr/agent/session"
	"yr/pkg/access"
	"yr/pkg/tokens"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// identity says as whom a session acts.
type identity struct {
	isAdmin   bool              // it may name any tenant
	tenant    yr.Tenant         // see route.Peer
	checksIDs bool              // likewise
	lives     []context.Context // the end of any of them ends the session, and its cause says why
}

// callsActors reports whether a session may call actors with frames. Before edition 0.5, a tenant's token does not bind
// a session, whose HTTP requests then have other rights than its frames.
func (who identity) callsActors(h *wirepb.Hello) bool {
	return h.GetRole() != uint32(yr.RoleData) && (who.isAdmin || who.tenant != "")
}

// ServeTenant serves the socket of a tenant's plain workers, until the listener is closed.
func (a *Agent) ServeTenant(l net.Listener, tenant yr.Tenant) {
	a.accept(l, func(c *session.Conn) { a.host(c, origin{tenant: tenant}) })
}

// identify checks the credentials of a HELLO, and sets its tenant.
func (a *Agent) identify(h *wirepb.Hello, from origin) (who identity, _ error) {
	tenant := from.tenant
	grant, err := a.grantOf(h, from)
	switch {
	case err != nil:
	case grant != nil:
		tenant, who.lives, err = grant.Tenant, []context.Context{grant.Life}, checkGrant(h, grant)
	case from.container != nil:
		err = cmp.Or(checkContained(h, from.container), checkNamedTenant(h, tenant))
	case tenant != "":
		err = checkNamedTenant(h, tenant)
	default:
		return identity{isAdmin: true}, a.authorize(h)
	}
	if err != nil {
		return who, err
	}
	h.Tenant = string(tenant)
	isOperators := grant == nil && tenant == yr.DefaultTenant
	who.checksIDs = a.opt.IsolateTenants || !isOperators && a.opt.BindsTenants()
	if who.checksIDs || from.tenant != "" {
		who.tenant = tenant
	}
	if h.GetRole() == uint32(yr.RoleWorker) { // a suspension evicts it, so that its callers learn why
		return who, nil
	}
	life, err := a.opt.Tenants.Admit(tenant)
	who.lives = append(who.lives, life)
	return who, err
}

// grantOf returns the grant of a session's token, or nil if that is no tenant's. The gateway has checked the token of a
// remote program.
func (a *Agent) grantOf(h *wirepb.Hello, from origin) (*tokens.Grant, error) {
	token := h.GetToken()
	if token == "" && from.grant == nil && from.container == nil && a.takesAmbientToken(h) {
		token = h.GetAmbientToken()
		if yr.Tenant(h.GetTenant()) == yr.DefaultTenant { // SDKs send the default when the user names none
			h.Tenant = ""
		}
	}
	if from.grant != nil || from.container != nil || !tokens.Is(token) {
		return from.grant, nil
	}
	return a.opt.Tokens.Verify(context.Background(), token)
}

// takesAmbientToken reports whether the token in a program's environment applies. It is never meant for a temporary
// cluster, and a session that began before the edition was raised keeps its tenant.
func (a *Agent) takesAmbientToken(h *wirepb.Hello) bool {
	token := h.GetAmbientToken()
	if !tokens.Is(token) || a.opt.Temporary || !a.opt.BindsTenants() {
		return false
	}
	prefix, _ := yr.ParsePrefix(h.GetPrefix()) // Join checks it
	return h.GetResumeToken() == "" || yr.CodeOf(a.owners.Respond(prefix.ID(0), tokens.TenantOf(token))) != yr.Unauthorized
}

func checkGrant(h *wirepb.Hello, grant *tokens.Grant) error {
	if grant.Role != tokens.Developer {
		return yr.E("hello", yr.Unauthorized, "a session can run code, so it needs a token with the role developer; this one has the role %s", grant.Role)
	}
	caller := access.Caller{Tenant: grant.Tenant, IsToken: true}
	if err := caller.MayRun(h.GetFunction()); yr.CodeOf(err) == yr.Unauthorized { // Join reports a malformed URN
		return err
	}
	return caller.MayName(yr.Tenant(h.GetTenant()))
}

// checkNamedTenant refuses a HELLO from a worker's socket that names another tenant.
func checkNamedTenant(h *wirepb.Hello, own yr.Tenant) error {
	caller, named := access.Caller{Tenant: own}, yr.Tenant(h.GetTenant())
	if named == yr.DefaultTenant { // SDKs send the default when the user names none
		named = ""
	}
	if err := caller.MayName(named); err != nil {
		return err
	}
	return caller.MayRun(h.GetFunction())
}

// whenEnded calls end if the identity is revoked or suspended, until stop is called.
func (who identity) whenEnded(end func(cause error)) (stop func()) {
	var stops []func() bool
	for _, life := range who.lives {
		stops = append(stops, context.AfterFunc(life, func() { end(context.Cause(life)) }))
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}
