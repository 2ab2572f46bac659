package functions

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// The services of an application change together, in the transaction that makes one of its releases current.

// nameInApplication allows the name of an application as the name of a service.
var nameInApplication = regexp.MustCompile(`^0@[a-z0-9-]+@(.*)$`)

// runtimeGuard precedes the stored runtime of an application's service. A node up to 0.2.0 would start the service without
// its secrets, and now fails with this text instead.
const runtimeGuard = "(upgrade this node to run applications) "

// onceGuard does the same for a service that runs once, which a node of 0.4.0 would start without its lock.
const onceGuard = "(upgrade this node to run a service once) "

func marshal(f yr.Function) ([]byte, error) {
	if f.Service.Once {
		f.Runtime = onceGuard + f.Runtime
	}
	if f.Application != "" {
		f.Runtime = runtimeGuard + f.Runtime
	}
	return json.Marshal(f)
}

func unmarshal(value []byte, f *yr.Function) error {
	err := json.Unmarshal(value, f)
	f.Runtime = strings.TrimPrefix(strings.TrimPrefix(f.Runtime, runtimeGuard), onceGuard)
	return err
}

// CheckStandalone fails if a function belongs to an application.
func CheckStandalone(f *yr.Function) error {
	if f.Application == "" {
		return nil
	}
	return InUse.Errorf("%s belongs to the application %s and changes only with its releases; "+
		"use `yr deploy FOLDER`, `yr apps rollback` or `yr apps remove`", f.URN, f.Application)
}

// Replacement returns a transaction that stores the drafts in next, and deletes the other functions in old with all their
// versions. A standalone function with the URN of a new draft joins the application. The transaction fails if one of the
// functions changes before it is applied.
func (r *Registry) Replacement(ctx context.Context, old, next []*yr.Function) (t durable.Txn, _ error) {
	all := slices.Concat(next, old)
	for i, f := range all {
		if containsURN(all[:i], f.URN) {
			continue
		}
		u, _ := yr.ParseURN(f.URN)
		stored, at, err := r.readVersion(ctx, u)
		if errors.Is(err, NoFunction) {
			stored = &yr.Function{URN: f.URN}
		} else if err != nil {
			return t, err
		}
		t.If = append(t.If, durable.Condition{Key: key(f.URN), Revision: at})
		var kept []string
		if i < len(next) {
			kept = f.Hosts
		}
		if err := r.giveUpHosts(ctx, stored, kept); err != nil {
			return t, err
		}
		if i >= len(next) {
			t.Do = append(t.Do, deletionWrites(u, stored)...)
			continue
		}
		if err := r.checkHostsFree(f, next[:i], old); err != nil {
			return t, err
		}
		if err := r.checkHostOwners(ctx, f); err != nil {
			return t, err
		}
		draft := *f
		draft.History = stored.History
		draft.Previous = nil // the application keeps the releases
		r.bumpRevision(&draft)
		write, err := writeOf(&draft)
		if err != nil {
			return t, err
		}
		t.Do = append(t.Do, write)
	}
	return t, nil
}

func containsURN(list []*yr.Function, urn string) bool {
	return slices.ContainsFunc(list, func(f *yr.Function) bool { return f.URN == urn })
}

// checkHostsFree fails if a host of f is also that of a sibling, or of a registered function that is not being replaced.
func (r *Registry) checkHostsFree(f *yr.Function, siblings, replaced []*yr.Function) error {
	for _, host := range f.Hosts {
		if other := r.Site(host); other != nil && other.URN != f.URN && !containsURN(replaced, other.URN) {
			return InUse.Errorf("host %s leads to %s; deploy that without it first, or choose another host", host, other.URN)
		}
		for _, other := range siblings {
			if slices.Contains(other.Hosts, host) {
				return InUse.Errorf("both %s and %s have the host %s; give it to one of them", other.URN, f.URN, host)
			}
		}
	}
	return nil
}
