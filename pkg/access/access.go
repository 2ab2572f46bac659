// Package access decides what a tenant may name and use. Sessions and the gateway both ask here, so a frame and an
// HTTP request get the same answer. Administrators are not checked.
//
// This file has the rules, which do no I/O. Owners finds out whose an ID is.
package access

import (
	"cmp"
	"errors"
	"strings"

	"yr/pkg/yr"
)

// Caller is a token or a worker that is bound to one tenant.
type Caller struct {
	Tenant  yr.Tenant
	IsToken bool // only for the wording of errors
}

// MayName refuses a request that names another tenant. A request that names none means the caller's.
func (c Caller) MayName(named yr.Tenant) error {
	switch {
	case named == "" || named == c.Tenant:
		return nil
	case c.IsToken:
		return refuse("the token is for tenant %s, not for %.140q; leave the tenant out, or use a token of that tenant",
			c.Tenant, named)
	}
	return refuse("this worker is bound to tenant %s, not to %.140q; leave the tenant out", c.Tenant, named)
}

// MayManage refuses the URN of another tenant's function, whose environment may hold secrets.
func (c Caller) MayManage(u yr.URN) error { return c.MayName(cmp.Or(u.Tenant, yr.DefaultTenant)) }

// MayRun is MayManage for the function of a session or a call. It admits the URN that SDKs send when the user names
// no function.
func (c Caller) MayRun(urn string) error {
	if urn == "" {
		return nil
	}
	u, err := yr.ParseURN(urn)
	if err != nil || u.Tenant == yr.DefaultTenant && strings.HasPrefix(u.Name, "0-defaultservice-") {
		return err
	}
	if !c.IsToken && u.Tenant != c.Tenant {
		return refuse("it is bound to tenant %s, and the function belongs to tenant %s", c.Tenant, u.Tenant)
	}
	return c.MayManage(u)
}

// Kind is what an ID names. It decides the code of the error for an ID that nobody knows.
type Kind uint8

// The kinds.
const (
	Object Kind = iota
	Instance
	Work // a call, instance, worker, object or job in an HTTP request
)

// ErrUndecided is wrapped by the error of a check for which a node or the masters have not responded yet.
var ErrUndecided = errors.New("try again")

// answer is what is known of a tenant's claim to an ID.
type answer struct {
	verdict verdict
	cause   error // why it is undecided
}

type verdict uint8

const (
	unknown verdict = iota // the daemon has made the ID, or what it named has ended, or its node is gone
	own
	foreign
	undecided
)

func compare(owner, asker yr.Tenant) answer {
	switch owner {
	case asker:
		return answer{verdict: own}
	case "":
		return answer{verdict: unknown}
	}
	return answer{verdict: foreign}
}

// decide admits only an ID that is known to be the tenant's. An unknown one gets the code that an administrator gets
// for what has ended.
func (a answer) decide(id string, kind Kind, tenant yr.Tenant) error {
	switch {
	case a.verdict == own:
		return nil
	case a.verdict == foreign && kind == Work:
		return refuse("the token is for tenant %s, and %.80q is not its own; use a token of the right tenant", tenant, id)
	case a.verdict == foreign:
		return refuse("%.80s does not belong to tenant %s; use a token of the tenant that has made it", id, tenant)
	case a.verdict == undecided:
		return &yr.Error{Op: "authorize", Code: yr.Unavailable, Err: ErrUndecided, Msg: "it is not known whether " + id +
			" belongs to tenant " + string(tenant) + ": " + yr.Reason(a.cause)}
	case kind == Work:
		return yr.E("authorize", yr.ObjectNotFound,
			"tenant %s has nothing called %.80q; `yr list instances` and `yr list calls` show what it has", tenant, id)
	case kind == Instance:
		return yr.E("authorize", yr.InstanceNotFound,
			"there is no instance %s of tenant %s: it has ended long ago, or was lost with its node", id, tenant)
	}
	return yr.E("authorize", yr.ObjectNotFound,
		"there is no object %s of tenant %s: it has ended long ago, or was lost with its node", id, tenant)
}

func refuse(format string, args ...any) error {
	return yr.E("authorize", yr.Unauthorized, format, args...)
}
