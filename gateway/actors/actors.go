// Package actors serves the JSON API of actors, for curl, `yr actors` and the Python SDK.
package actors

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/gateway/answer"
	"yr/gateway/caller"
	"yr/pkg/durable"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/workloads/actors"
	"yr/workloads/actors/workers"
)

// maxPageBytes ends a page of history or of dead letters early.
const maxPageBytes = 4 << 20

type handler struct {
	actors *actors.Actors
	schema *schema
	owners *owners
}

// Register adds the routes.
func Register(mux *http.ServeMux, a *actors.Actors, records durable.Store) {
	d := handler{a, &schema{records: records}, &owners{actors: a, records: records}}
	for pattern, route := range map[string]func(*http.Request, yr.Actor) (any, error){
		"GET /actors":                           d.types,
		"PUT /actors":                           d.register,
		"POST /actors":                          d.publish,
		"GET /actors/{system}":                  d.list,
		"DELETE /actors/{system}":               d.unregister,
		"GET /actors/{system}/{name}":           d.describe,
		"DELETE /actors/{system}/{name}":        d.delete,
		"POST /actors/{system}/{name}/{action}": d.call,
		"GET /actors/{system}/{name}/history":   d.history,
		"PUT /actors/{system}/{name}/state":     d.restore,
		"PUT /yr/v1/actors/schema":              d.describeTypes,
		"GET " + deadPath:                       d.deadLetters,
		"POST " + deadPath + "/retry":           d.deadLetterAction(a.Retry),
		"DELETE " + deadPath:                    d.deadLetterAction(a.Discard),
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			r.Body = http.MaxBytesReader(w, r.Body, actors.MaxValue)
			id := yr.Actor{System: r.PathValue("system"), Name: r.PathValue("name")}
			var v any
			var err error
			if id.System != "" {
				err = d.owners.check(r.Context(), id.System, false)
			}
			if err == nil {
				v, err = route(r, id)
			}
			switch {
			case err == nil:
				answer.JSON(w, v)
			case errors.Is(err, yr.FunctionNotFound):
				answer.Write(w, http.StatusNotFound, answer.Error{Code: yr.FunctionNotFound, Message: err.Error()})
			default:
				answer.Fail(w, err)
			}
		})
	}
}

func invalid(format string, args ...any) error {
	return yr.E("request", yr.ParamInvalid, format, args...)
}

func (d handler) types(r *http.Request, _ yr.Actor) (any, error) {
	types, err := d.actors.Types()
	if tenant := caller.CallerTenant(r.Context()); tenant != "" && err == nil {
		var own []string
		own, err = d.owners.systemsOf(tenant)
		types = slices.DeleteFunc(types, func(t yr.ActorTypeView) bool { return !slices.Contains(own, t.System) })
	}
	return yr.ActorPage[yr.ActorTypeView]{Items: types}, err
}

func (d handler) register(r *http.Request, _ yr.Actor) (any, error) {
	var classes workers.Classes
	if err := json.NewDecoder(r.Body).Decode(&classes); err != nil {
		return nil, yr.Wrap("read the classes", yr.ParamInvalid, err)
	}
	ctx, own := r.Context(), caller.CallerTenant(r.Context())
	if classes.Code.Tenant = cmp.Or(classes.Code.Tenant, string(own)); own != "" && classes.Code.Tenant != string(own) {
		return nil, answer.WrongTenant(own, "the code's tenant", classes.Code.Tenant)
	}
	var names []string
	for _, class := range classes.Classes {
		names = append(names, class.Name)
		if err := cmp.Or(d.owners.check(ctx, class.Name, true), d.owners.checkTopics(ctx, slices.Collect(maps.Keys(class.Topics))...)); err != nil {
			return nil, err
		}
	}
	caller.SetAuditSubject(ctx, strings.Join(names, ", "))
	return nil, d.actors.Register(classes.Types(), nil)
}

func (d handler) unregister(r *http.Request, id yr.Actor) (any, error) {
	if err := d.owners.recordFormerOwner(r.Context(), id.System); err != nil {
		return nil, err
	}
	return nil, d.actors.Unregister(id.System)
}

func (d handler) list(r *http.Request, id yr.Actor) (any, error) {
	var page yr.ActorPage[yr.ActorView]
	limit, err := answer.Number(r.URL.Query(), "limit", durable.MaxPage, 1, durable.MaxPage)
	if err == nil {
		page.Items, page.More, err = d.actors.List(id.System, r.URL.Query().Get("after"), limit)
	}
	return page, err
}

func (d handler) describe(_ *http.Request, id yr.Actor) (any, error) { return d.actors.Describe(id) }

func (d handler) delete(r *http.Request, id yr.Actor) (any, error) {
	return nil, d.actors.Delete(r.Context(), id)
}

func seconds(q url.Values, name string) (time.Duration, error) {
	if !q.Has(name) {
		return 0, nil
	}
	n, err := strconv.ParseFloat(q.Get(name), 64)
	if err != nil || !(n >= 0 && n <= 1e9) {
		return 0, invalid("?%s=%.40q is not a number of seconds from 0 to 1e9", name, q.Get(name))
	}
	return time.Duration(n * float64(time.Second)), nil
}

func (d handler) message(r *http.Request, q url.Values) (m actors.Message, _ error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return m, err
	}
	delay, badDelay := seconds(q, "delay")
	wait, badWait := seconds(q, "wait")
	if m.QueueTimeout, m.Key = wait, q.Get("key"); q.Has("delay") {
		m.Due = time.Now().Add(delay)
	}
	m.Payload, err = d.schema.value(r.Context(), body)
	if len(m.Payload.Notes) > 0 && caller.Caller(r.Context()).Role == tokens.User { // notes choose classes that the worker constructs
		return m, answer.Forbidden("the role user may send only plain JSON to an actor; %s needs the role developer", notedType)
	}
	return m, errors.Join(badDelay, badWait, err)
}

func (d handler) call(r *http.Request, id yr.Actor) (any, error) {
	q := r.URL.Query()
	oneWay, badAsync := answer.Flag(q, "async")
	stored, badStored := answer.Flag(q, "stored")
	withNotes, badNoted := answer.Flag(q, "noted")
	m, err := d.message(r, q)
	m.To, m.Action, m.Spawn = id, r.PathValue("action"), q.Get("parent")
	switch err = errors.Join(badAsync, badStored, badNoted, err); {
	case err != nil:
		return nil, err
	case stored:
		return nil, d.actors.Store(m.WithTrace(r.Context()))
	case oneWay || !m.Due.IsZero():
		return nil, d.actors.Send(r.Context(), m)
	}
	if q.Has("callers") && json.Unmarshal([]byte(q.Get("callers")), &m.Callers) != nil {
		return nil, invalid("?callers=%.80q is no JSON list of actors", q.Get("callers"))
	}
	result, err := d.actors.Call(r.Context(), m)
	value := d.schema.json(r.Context(), result.Value)
	if withNotes {
		return noted{notedType, value, result.Notes, result.Changed}, err
	}
	return value, err
}

func (d handler) publish(r *http.Request, _ yr.Actor) (any, error) {
	q := r.URL.Query()
	m, err := d.message(r, q)
	if err != nil {
		return nil, err
	}
	if m.Topic, m.Action = q.Get("topic"), q.Get("action"); m.Topic == "" {
		return nil, invalid("POST /actors publishes, and needs ?topic=; a call goes to /actors/SYSTEM/NAME/ACTION")
	}
	if err := d.owners.checkTopics(r.Context(), m.Topic); err != nil {
		return nil, err
	}
	return nil, d.actors.Send(r.Context(), m)
}

func revisionIn(q url.Values, name string) (uint64, error) {
	n, err := answer.Number(q, name, 0, 1, math.MaxInt)
	return uint64(n), err //nolint:gosec // not negative
}

func (d handler) history(r *http.Request, id yr.Actor) (any, error) {
	limit, badLimit := answer.Number(r.URL.Query(), "limit", 20, 1, answer.MaxLimit)
	before, err := revisionIn(r.URL.Query(), "before")
	if err = errors.Join(badLimit, err); err != nil {
		return nil, err
	}
	page, size := yr.ActorPage[yr.ActorRevision]{Items: []yr.ActorRevision{}}, 0
	for s, err := range d.actors.History(id, before) {
		if page.More = len(page.Items) == limit || size > maxPageBytes; page.More || err != nil {
			return page, err
		}
		v := yr.ActorRevision{Revision: s.Revision, Time: s.Time, From: s.From, State: d.schema.json(r.Context(), s.Value), Tags: s.Tags}
		if s.Err != nil {
			v.Error = yr.Reason(s.Err)
		}
		page.Items, size = append(page.Items, v), size+len(v.State)
	}
	return page, nil
}

func (d handler) restore(r *http.Request, id yr.Actor) (any, error) {
	q := r.URL.Query()
	if q.Has("at") == q.Has("revision") {
		return nil, invalid("a restore needs either ?revision=N or ?at=TIME")
	}
	from, err := revisionIn(q, "revision")
	if q.Has("at") {
		at, bad := time.Parse(time.RFC3339, q.Get("at"))
		if bad != nil {
			return nil, invalid("?at=%.40q is no time such as 2030-01-31T12:00:00Z", q.Get("at"))
		}
		from, err = d.actors.RevisionAt(id, at)
	}
	if err != nil {
		return nil, err
	}
	revision, err := d.actors.Restore(r.Context(), id, from, true)
	return yr.ActorRestored{Revision: revision, From: from}, err
}

func (d handler) describeTypes(r *http.Request, _ yr.Actor) (any, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	names, err := d.schema.add(r.Context(), body)
	return yr.ActorPage[string]{Items: names}, err
}
