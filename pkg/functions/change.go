package functions

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// Every change to any version of a function is one transaction that rewrites the draft's record, on the condition
// that the record has not changed since it was read. This serializes the changes of a function.

const changeTimeout = 30 * time.Second

// readVersion reads a version from the records.
func (r *Registry) readVersion(ctx context.Context, u yr.URN) (*yr.Function, durable.Revision, error) {
	if r.opt.Records == nil {
		return nil, 0, yr.E("functions", yr.Communication, "this node has no records to keep functions in; ask a node that `yr start` has started")
	}
	record, ok, err := r.opt.Records.Get(ctx, key(u.String()))
	switch {
	case err != nil:
		return nil, 0, err
	case !ok:
		return nil, 0, notFound(u)
	}
	f := new(yr.Function)
	return f, record.Revision, unmarshal(record.Value, f)
}

func notFound(u yr.URN) error {
	if u == u.Draft() {
		return NoFunction.Errorf("tenant %.128q has no function %.160q; `yr list functions` shows what is registered", u.Tenant, u.Name)
	}
	return NoVersion.Errorf("function %s has no version or alias %.64q; `yr list functions` shows its versions", u.Name, u.Version)
}

func writeOf(f *yr.Function) (durable.Write, error) {
	value, err := marshal(*f)
	if len(value) > durable.MaxInline {
		err = Invalid.Errorf("all that is said of %s has %d bytes, at most %d are possible", f.URN, len(value), durable.MaxInline)
	}
	return durable.Write{Key: key(f.URN), Value: value}, err
}

// apply commits the writes if the draft's record has the given revision, and waits until this node's cache has them.
func (r *Registry) apply(ctx context.Context, u yr.URN, at durable.Revision, writes ...durable.Write) (ok bool, err error) {
	result, err := r.opt.Records.Apply(ctx, durable.Txn{If: []durable.Condition{{Key: key(u.Draft().String()), Revision: at}}, Do: writes})
	if result.OK {
		r.CatchUp(ctx, result.Revision)
	}
	return result.OK, err
}

// change calls edit to modify the draft and to return further writes. It retries after a concurrent change.
func (r *Registry) change(ctx context.Context, u yr.URN, edit func(ctx context.Context, draft *yr.Function) ([]durable.Write, error)) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for {
		draft, at, err := r.readVersion(ctx, u.Draft())
		if err != nil {
			return err
		}
		before := *draft
		writes, err := edit(ctx, draft)
		if err != nil {
			return err
		}
		own, err := writeOf(draft)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(writes, func(w durable.Write) bool { return w.Key == own.Key }) {
			writes = append(writes, own)
		}
		kept := draft.Hosts
		if slices.ContainsFunc(writes, func(w durable.Write) bool { return w.Key == own.Key && w.Delete }) {
			kept = nil
		}
		if err := r.giveUpHosts(ctx, &before, kept); err != nil {
			return err
		}
		if ok, err := r.apply(ctx, u, at, writes...); ok || err != nil {
			return err
		}
	}
}

// bumpRevision gives a function a higher revision, even if the clock has gone back.
func (r *Registry) bumpRevision(f *yr.Function) {
	now := r.opt.Now().UTC().Truncate(time.Millisecond)
	if !now.After(f.Updated) {
		now = f.Updated.Add(time.Millisecond)
	}
	f.Revision, f.Updated, f.Created = revision(now), now, cmp.Or(f.Created, now)
}

func revision(t time.Time) string {
	return strings.Replace(t.UTC().Format("20060102150405.000"), ".", "", 1)
}

func checkRevision(draft *yr.Function, revision string) error {
	if revision != draft.Revision {
		return Stale.Errorf("%s is at revision %s, not %.40q; read it again, and send its revisionId", draft.URN, draft.Revision, revision)
	}
	return nil
}

// Register stores a new function as a draft, and sets f.History.
func (r *Registry) Register(ctx context.Context, f *yr.Function) error {
	if err := r.validate(ctx, f); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	u, _ := yr.ParseURN(f.URN)
	taken := Exists.Errorf("function %s exists; update it, or delete it first", u.Name)
	if _, _, err := r.readVersion(ctx, u); !errors.Is(err, NoFunction) {
		return cmp.Or(err, taken)
	}
	r.bumpRevision(f)
	write, err := writeOf(f)
	if err != nil {
		return err
	}
	if ok, err := r.apply(ctx, u, 0, write); ok || err != nil {
		return err
	}
	return taken
}

// Update replaces the draft if it has the given revision, and sets f.History.
func (r *Registry) Update(ctx context.Context, f *yr.Function, revision string) error {
	if err := r.validate(ctx, f); err != nil {
		return err
	}
	u, _ := yr.ParseURN(f.URN)
	return r.change(ctx, u, func(_ context.Context, draft *yr.Function) ([]durable.Write, error) {
		if err := checkRevision(draft, revision); err != nil {
			return nil, err
		}
		if err := CheckStandalone(draft); err != nil {
			return nil, err
		}
		f.History, f.From = draft.History, draft.From
		f.Previous = previous(draft, f)
		if _, err := writeOf(f); err != nil { // the record is too large with the previous release
			f.Previous = nil
		}
		r.bumpRevision(f)
		*draft = *f
		return nil, nil
	})
}

// Publish copies the draft to version u if the draft has the given revision. The default name of the version is a timestamp.
func (r *Registry) Publish(ctx context.Context, u yr.URN, revision, note string) (*yr.Function, error) {
	now := r.opt.Now().UTC().Truncate(time.Millisecond)
	u.Version = cmp.Or(u.Version, now.Format("v20060102-150405"))
	if len(u.Version) > 42 || !versionName.MatchString(u.Version) || u.Version == "latest" {
		return nil, Invalid.Errorf("version %.64q: up to 42 letters and digits with ._- between them are possible, but not latest", u.Version)
	}
	var f yr.Function
	return &f, r.change(ctx, u, func(_ context.Context, draft *yr.Function) ([]durable.Write, error) {
		if err := checkRevision(draft, revision); err != nil {
			return nil, err
		}
		_, isAlias := draft.Aliases[u.Version]
		switch n := len(draft.Versions); {
		case draft.Service.Once:
			return nil, Invalid.Errorf("function %s runs once, and a version would be a second copy; use the draft", u.Name)
		case n > 0 && draft.Published == draft.Revision:
			return nil, Unchanged.Errorf("function %s has not changed since version %s; update it first", u.Name, draft.Versions[n-1])
		case isAlias || slices.Contains(draft.Versions, u.Version):
			return nil, Exists.Errorf("function %s has used the name %s before; give the version another one", u.Name, u.Version)
		case n >= MaxVersions:
			return nil, TooManyVersions.Errorf("function %s was published %d times, which is the limit; delete it and register it anew", u.Name, n)
		}
		f = *draft
		f.URN, f.From, f.History = u.String(), "", yr.History{Revision: draft.Revision, Created: now, Updated: now, Note: note}
		draft.Published, draft.Versions = draft.Revision, append(draft.Versions, u.Version)
		write, err := writeOf(&f)
		return []durable.Write{write}, err
	})
}

// Delete removes a version, or the whole function if u has no version. The draft can be deleted only after all other versions.
func (r *Registry) Delete(ctx context.Context, u yr.URN) error {
	return r.change(ctx, u, func(ctx context.Context, draft *yr.Function) ([]durable.Write, error) {
		deletesDraft := u.Version == "" || u == u.Draft()
		if err := CheckStandalone(draft); deletesDraft && err != nil {
			return nil, err
		}
		switch u.Version {
		case "":
			return deletionWrites(u, draft), nil
		case u.Draft().Version:
			versions := strings.TrimSuffix(key(u.String()), u.Version)
			page, err := r.opt.Records.Range(ctx, versions, durable.PrefixEnd(versions), 2)
			if len(page.Records) > 1 {
				err = InUse.Errorf("function %s has published versions, so its draft stays; name no version to delete them all", u.Name)
			}
			return deletionWrites(u, draft), err
		}
		for _, name := range slices.Sorted(maps.Keys(draft.Aliases)) {
			if slices.Contains(Targets(draft.Aliases[name]), u.Version) {
				return nil, InUse.Errorf("alias %s stands for version %s of %s; change or delete the alias first", name, u.Version, u.Name)
			}
		}
		if n := len(draft.Versions); n > 0 && draft.Versions[n-1] == u.Version {
			draft.Published = "" // so the draft may be published again
		}
		_, _, err := r.readVersion(ctx, u)
		return []durable.Write{{Key: key(u.String()), Delete: true}}, err
	})
}

// deletionWrites returns the writes that delete a draft and all its versions.
func deletionWrites(u yr.URN, draft *yr.Function) []durable.Write {
	writes := []durable.Write{{Key: key(draft.URN), Delete: true}}
	for _, u.Version = range draft.Versions {
		writes = append(writes, durable.Write{Key: key(u.String()), Delete: true})
	}
	return writes
}

// Reserve sets the number of instances of a version for requests with a label. The empty label covers all other requests.
func (r *Registry) Reserve(ctx context.Context, u yr.URN, label string, b yr.Bounds) error {
	switch {
	case label != "" && (len(label) > 63 || !labelName.MatchString(label)):
		return Invalid.Errorf("label %.80q: up to 63 letters, digits, - and . are possible", label)
	case b.Min < 0 || b.Min > b.Max || b.Max > yr.MaxInstances:
		return Invalid.Errorf("%d to %d instances: 0 <= minInstance <= maxInstance <= %d must hold", b.Min, b.Max, yr.MaxInstances)
	}
	return r.changeReserved(ctx, u, func(reserved map[string]yr.Bounds) error {
		reserved[label] = b
		if len(reserved) > MaxLabels {
			return Invalid.Errorf("%s has %d labels, which is the limit; delete one", u, MaxLabels)
		}
		return nil
	})
}

// Unreserve removes the reservation of a label, or all reservations if the label is empty.
func (r *Registry) Unreserve(ctx context.Context, u yr.URN, label string) error {
	return r.changeReserved(ctx, u, func(reserved map[string]yr.Bounds) error {
		if _, ok := reserved[label]; !ok && label != "" {
			return NoLabel.Errorf("%s has no instances reserved for the label %.80q", u, label)
		}
		maps.DeleteFunc(reserved, func(has string, _ yr.Bounds) bool { return label == "" || has == label })
		return nil
	})
}

func (r *Registry) changeReserved(ctx context.Context, u yr.URN, edit func(map[string]yr.Bounds) error) error {
	return r.change(ctx, u, func(ctx context.Context, _ *yr.Function) ([]durable.Write, error) {
		f, _, err := r.readVersion(ctx, u)
		if err != nil {
			return nil, err
		}
		if f.Reserved == nil {
			f.Reserved = map[string]yr.Bounds{}
		}
		before := len(f.Reserved)
		if err := edit(f.Reserved); err != nil {
			return nil, err
		}
		if f.Service.Once && len(f.Reserved) > before {
			return nil, Invalid.Errorf("function %s runs once, so no further instances can be reserved", u.Name)
		}
		write, err := writeOf(f)
		return []durable.Write{write}, err
	})
}
