package applications

import (
	"context"
	"crypto/rand"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// A release copies the secrets that it names into a snapshot. Its services, tasks and actors store only the snapshot's ID,
// so no list or page about them can show a value.

type secret struct {
	Value   string    `json:"value"`
	Updated time.Time `json:"updated"`
}

// Secrets lists an application's secrets by name.
func (a *Applications) Secrets(ctx context.Context, id ID) (views []appspec.SecretView, _ error) {
	var stored map[string]secret
	_, err := a.store.get(ctx, id.key(secretsPrefix), &stored)
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		views = append(views, appspec.SecretView{Name: name, Updated: stored[name].Updated})
	}
	return views, err
}

// ChangeSecrets sets and deletes the secrets that later releases get. The application need not exist yet.
func (a *Applications) ChangeSecrets(ctx context.Context, id ID, changes appspec.SecretChanges) error {
	if err := checkVariables(changes.Set); err != nil {
		return id.errorf(yr.ParamInvalid, "%v", err)
	}
	for key := id.key(secretsPrefix); ; {
		stored := map[string]secret{}
		at, err := a.store.get(ctx, key, &stored)
		if err == nil {
			err = id.changeSecrets(changes, stored)
		}
		if err != nil {
			return err
		}
		write := put(key, stored)
		if len(stored) == 0 {
			write = deletion(key)
		}
		result, err := a.store.apply(ctx, durable.Txn{If: []durable.Condition{{Key: key, Revision: at}}, Do: []durable.Write{write}})
		if result.OK || err != nil {
			return err
		}
	}
}

func (id ID) changeSecrets(c appspec.SecretChanges, stored map[string]secret) error {
	for _, name := range c.Delete {
		if _, ok := stored[name]; !ok {
			return id.errorf(yr.InstanceNotFound, "it has no secret %.60q; `yr secrets list` shows the names", yr.VariableShown(name))
		}
		delete(stored, name)
	}
	for name, value := range c.Set {
		stored[name] = secret{Value: value, Updated: time.Now().UTC()}
	}
	values := map[string]string{}
	for name, s := range stored {
		values[name] = s.Value
	}
	return id.checkSize(values)
}

func (id ID) checkSize(values map[string]string) error {
	size := 0
	for name, value := range values {
		size += len(name) + len(value)
	}
	if size > appspec.MaxSecretBytes {
		return id.errorf(yr.ParamInvalid, "its secrets would have %d bytes, and at most %d are possible", size, appspec.MaxSecretBytes)
	}
	return nil
}

// resolveSecrets returns the values for a release's snapshot. given has the values of r.Given.
func (s store) resolveSecrets(ctx context.Context, r *release, given map[string]string) (map[string]string, error) {
	var stored map[string]secret
	if _, err := s.get(ctx, r.key(secretsPrefix), &stored); err != nil {
		return nil, err
	}
	values := map[string]string{}
	var missing []string
	for _, name := range r.Manifest.Secrets {
		found, ok := stored[name]
		values[name] = found.Value
		if !ok && !slices.Contains(r.Given, name) {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		return nil, r.errorf(yr.ParamInvalid, "secrets are not set; run `yr secrets set %s --app %s`, or give -e or --env-file",
			strings.Join(missing, " "), r.Name)
	}
	for _, name := range r.Given {
		values[name] = given[name]
	}
	return values, r.checkSize(values)
}

// storeRestoredSecrets keeps the next deployment from bringing back the values that a rollback has replaced.
func (r *rollout) storeRestoredSecrets() error {
	restored := maps.Clone(r.newValues)
	maps.DeleteFunc(restored, func(name, _ string) bool { return slices.Contains(r.next.Given, name) })
	if err := r.ChangeSecrets(r.term, r.id, appspec.SecretChanges{Set: restored}); err != nil {
		return r.id.errorf(codeOf(err), "release %d runs with the restored secrets, but they were not stored for later "+
			"releases: %s; repeat the rollback with --to %[1]d", r.next.Number, r.id.reason(err))
	}
	return nil
}

func (id ID) newSnapshot() string { return id.Name + "/" + rand.Text() }

func snapshotKey(tenant yr.Tenant, snapshot string) string {
	return snapshotsPrefix + url.PathEscape(string(tenant)) + "/" + snapshot
}

// snapshot returns no values for the empty ID.
func (s store) snapshot(ctx context.Context, tenant yr.Tenant, id string) (values map[string]string, _ error) {
	if id == "" {
		return nil, nil
	}
	at, err := s.get(ctx, snapshotKey(tenant, id), &values)
	if at == 0 && err == nil {
		err = yr.E("read secrets", yr.UserCodeLoad, "they were removed with their application; deploy it again")
	}
	return values, err
}

// Snapshots gives secrets to workers. It caches them, so that further workers start while the masters are away.
type Snapshots struct {
	Records durable.Store

	mu     sync.Mutex
	cached map[string]map[string]string // by the key of the record
}

// Values returns a tenant's snapshot. The caller must not change the map.
func (s *Snapshots) Values(ctx context.Context, tenant yr.Tenant, id string) (map[string]string, error) {
	const maxCached = 256
	key := snapshotKey(tenant, id)
	s.mu.Lock()
	values, ok := s.cached[key]
	s.mu.Unlock()
	if ok {
		return values, nil
	}
	values, err := store{s.Records}.snapshot(ctx, tenant, id)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cached == nil || len(s.cached) == maxCached {
		s.cached = map[string]map[string]string{}
	}
	s.cached[key] = values
	return values, nil
}

// minRedacted is the length from which a text is redacted. Shorter values, such as 1 or true, occur in any message.
const minRedacted = 6

// redact replaces secrets by their names. It also finds single lines of a value, and the password of a URL.
func redact(text string, values map[string]string) string {
	names := map[string]string{} // by the text to replace
	for name, value := range values {
		pieces := strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune("\r\n\t\\'\"", r) }) // repr escapes these
		if u, err := url.Parse(value); err == nil {
			password, _ := u.User.Password()
			pieces = append(pieces, password)
		}
		for _, piece := range append(pieces, value) {
			if len(piece) >= minRedacted && strings.Contains(text, piece) {
				names[piece] = name
			}
		}
	}
	var pairs []string
	for _, piece := range slices.SortedFunc(maps.Keys(names), func(a, b string) int { return len(b) - len(a) }) {
		pairs = append(pairs, piece, "${"+names[piece]+"}")
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
