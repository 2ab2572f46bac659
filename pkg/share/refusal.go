package share

// What users and administrators read about a limit that a tenant has reached.

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"yr/pkg/quota"
	"yr/pkg/yr"
)

// wording has, by the name of a quota, what it bounds and how a tenant frees some of that.
var wording = map[string]struct{ subject, remedy string }{
	quota.SharedMemory:  {"a node's shared memory", "release objects, delete keys or consume streams"},
	quota.Spilled:       {"a node's disk tier", "release objects or delete keys"},
	quota.Disk:          {"a node's disk", "consume or delete durable streams, or end work that has its own packages"},
	quota.Jobs:          {"a node's unfinished jobs", "wait or stop some"},
	quota.AsyncCalls:    {"a node's unfinished asynchronous calls", "try again later"},
	quota.ActorMessages: {"actors' stored messages", "discard dead letters or delete actors"},
	quota.Sessions:      {"a node's sessions", "close some"},
	quota.Requests:      {"a node's HTTP requests in progress", "send fewer at a time"},
	quota.WriteBacks:    {"a node's values that wait to be written back", "try again later"},
}

// RefusalError says that a tenant may use no more. The caller gives it the code of the limit.
type RefusalError struct {
	yr.TenantShare
	More int64 // what the tenant has asked for
}

func (e *RefusalError) Error() string {
	return fmt.Sprintf("%s, and needs %s more; %s", Describe(e.TenantShare), format(e.Quota, e.More), Advice(e.TenantShare))
}

// IsRefusal reports whether an error is about one tenant's limit, so that taking from other tenants would not help.
func IsRefusal(err error) bool {
	_, ok := errors.AsType[*RefusalError](err)
	return ok
}

// Describe says what a tenant uses of its limit.
func Describe(v yr.TenantShare) string {
	return fmt.Sprintf("tenant %s has a share of %s of %s (%s) and uses %s",
		v.Tenant, format(v.Quota, v.Limit), wording[v.Quota].subject, v.Quota, format(v.Quota, v.Used))
}

// Advice says what to do about a limit that is reached.
func Advice(v yr.TenantShare) string {
	return fmt.Sprintf("%s, or have the limit raised with `yr tenants quota %s %s=VALUE`",
		wording[v.Quota].remedy, v.Tenant, v.Quota)
}

func isBytes(name string) bool { return strings.HasSuffix(name, "_mb") }

func format(name string, n int64) string {
	if isBytes(name) {
		return yr.FormatBytes(n)
	}
	return strconv.FormatInt(n, 10)
}
