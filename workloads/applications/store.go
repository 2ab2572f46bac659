package applications

import (
	"context"
	"encoding/json"
	"fmt"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// The records of applications. Each prefix is followed by TENANT/NAME. pkg/secrets encrypts applications/data/.
const (
	headsPrefix     = "applications/data/heads/"     // head
	releasesPrefix  = "applications/data/releases/"  // and /NUMBER: release
	secretsPrefix   = "applications/data/secrets/"   // secrets by name
	snapshotsPrefix = "applications/data/snapshots/" // and /RANDOM: secrets by name, or pins
	attemptsPrefix  = "applications/data/attempts/"  // a list of appspec.Attempt
	intentsPrefix   = appspec.IntentsPrefix          // intent
	locksPrefix     = "applications/locks/"          // an ownership record
)

// head says which release is current.
type head struct {
	ID
	Current  int   `json:"current"`
	Sequence int64 `json:"sequence"` // the highest parts.Source.Sequence of a finished change
}

// intent is stored while a change has effects that are not committed. It says what a recovery has to do.
type intent struct {
	ID
	Sequence int64 `json:"sequence,omitempty"`
	Files    bool  `json:"files,omitempty"`    // working directories may have other files than the current release needs
	Parts    bool  `json:"parts,omitempty"`    // tasks, schedules and actors may be those of another release
	Fresh    bool  `json:"fresh,omitempty"`    // there was no release, stored task or actor before this change
	Removing bool  `json:"removing,omitempty"` // the application is being removed

	Relocating bool `json:"relocating,omitempty"` // the node of the lasting folders may be keeping its workers stopped
}

func (id ID) key(prefix string) string { return prefix + string(id.Tenant) + "/" + id.Name }

func (id ID) releaseKey(number int) string {
	return fmt.Sprintf("%s/%010d", id.key(releasesPrefix), number)
}

type store struct{ records durable.Store }

// get decodes a record. If there is none, it leaves into as it is and returns revision 0.
func (s store) get(ctx context.Context, key string, into any) (durable.Revision, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	r, found, err := s.records.Get(ctx, key)
	if err != nil || !found {
		return 0, yr.Wrap("read an application", yr.Communication, err)
	}
	return r.Revision, yr.Wrap("read record "+key, yr.Deserialization, json.Unmarshal(r.Value, into))
}

// list decodes the records under a prefix, in the order of their keys.
func list[T any](ctx context.Context, s store, prefix string) (all []*T, _ error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	for r, err := range durable.All(ctx, s.records, prefix) {
		value := new(T)
		if err == nil {
			err = json.Unmarshal(r.Value, value)
		}
		if err != nil {
			return nil, yr.Wrap("read applications", yr.Communication, err)
		}
		all = append(all, value)
	}
	return all, nil
}

func (s store) apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	result, err := s.records.Apply(ctx, t)
	return result, yr.Wrap("store an application", yr.Communication, err)
}

// current returns an application's head and its current release, which is empty before the first one.
func (s store) current(ctx context.Context, id ID) (head, *release, error) {
	h, r := head{ID: id}, &release{ID: id}
	_, err := s.get(ctx, id.key(headsPrefix), &h)
	if err == nil && h.Current > 0 {
		_, err = s.get(ctx, id.releaseKey(h.Current), r)
	}
	return h, r, err
}

func put(key string, value any) durable.Write {
	text, _ := json.Marshal(value) // all values were decoded from JSON
	return durable.Write{Key: key, Value: text}
}

func deletion(key string) durable.Write { return durable.Write{Key: key, Delete: true} }

// write applies writes, unless the lock was lost.
func (c *change) write(ctx context.Context, writes ...durable.Write) error {
	return c.commit(ctx, nil, nil, writes...)
}

// commit is like write, and replaces the services old by next in the same transaction.
func (c *change) commit(ctx context.Context, old, next []*yr.Function, writes ...durable.Write) error {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	for {
		t, err := c.opt.Registry.Replacement(ctx, old, next)
		if err != nil {
			return err
		}
		t.If = append(t.If, durable.Condition{Key: c.id.key(locksPrefix), Revision: c.lock.Term})
		t.Do = append(t.Do, writes...)
		result, err := c.store.apply(ctx, t)
		switch {
		case err != nil:
			return err
		case result.OK:
			if len(old)+len(next) > 0 {
				c.opt.Registry.CatchUp(ctx, result.Revision)
			}
			for _, f := range next {
				c.opt.Services.Serve(f)
			}
			return nil
		case result.Current[len(t.If)-1].Revision != c.lock.Term:
			return c.id.interrupted()
		}
	}
}

// Packages returns the URIs of the packages of all kept releases.
func Packages(ctx context.Context, records durable.Store) (uris []string, _ error) {
	releases, err := list[release](ctx, store{records}, releasesPrefix)
	for _, r := range releases {
		uris = append(uris, r.Manifest.Package)
	}
	return uris, err
}
