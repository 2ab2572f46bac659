// Package actors serves the JSON API of actors, for curl, `yr actors` and the Python SDK.
package actors

import (
	"cmp"
	"context"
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

	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/images"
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
	h := handler{a, &schema{records: records}, &owners{actors: a, records: records}}
	for pattern, route := range map[string]func(*http.Request, yr.Actor) (any, error){
		"GET /actors":                           h.types,
		"PUT /actors":                           h.register,
		"POST /actors":                          h.publish,
		"GET /actors/{system}":                  h.list,
		"DELETE /actors/{system}":               h.unregister,
		"GET /actors/{system}/{name}":           h.describe,
		"DELETE /actors/{system}/{name}":        h.delete,
		"POST /actors/{system}/{name}/{action}": h.call,
		"GET /actors/{system}/{name}/history":   h.history,
		"PUT /actors/{system}/{name}/state":     h.restore,
		"PUT /yr/v1/actors/schema":              h.describeTypes,
		"GET " + deadPath:                       h.deadLetters,
		"POST " + deadPath + "/retry":           h.deadLetterAction(a.Retry),
		"DELETE " + deadPath:                    h.deadLetterAction(a.Discard),
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			r.Body = http.MaxBytesReader(w, r.Body, actors.MaxValue)
			system, err := h.system(r, r.PathValue("system"))
			id := yr.Actor{System: system, Name: r.PathValue("name")}
			var v any
			if err == nil {
				v, err = route(r, id)
			}
			switch {
			case err == nil:
				httpapi.JSON(w, v)
			case errors.Is(err, yr.FunctionNotFound):
				httpapi.Write(w, http.StatusNotFound, httpapi.Error{Code: yr.FunctionNotFound, Message: err.Error()})
			default:
				httpapi.Fail(w, err)
			}
		})
	}
}

// system returns the stored name of a system that a request names, if the request may use it.
func (h handler) system(r *http.Request, name string) (string, error) {
	stored, err := h.actors.Systems.Stored(r.Context(), httpapi.NamedTenant(r), name)
	if err == nil && stored != "" {
		err = h.owners.check(r.Context(), stored)
	}
	return stored, err
}

func invalid(format string, args ...any) error {
	return yr.E("request", yr.ParamInvalid, format, args...)
}

func (h handler) types(r *http.Request, _ yr.Actor) (any, error) {
	types, err := h.actors.Types()
	if tenant := httpapi.CallerTenant(r.Context()); tenant != "" && err == nil {
		var own []string
		own, err = h.owners.systemsOf(tenant)
		types = slices.DeleteFunc(types, func(t yr.ActorTypeView) bool { return !slices.Contains(own, t.System) })
	}
	return yr.ActorPage[yr.ActorTypeView]{Items: types}, err
}

func (h handler) register(r *http.Request, _ yr.Actor) (any, error) {
	var classes workers.Classes
	if err := json.NewDecoder(r.Body).Decode(&classes); err != nil {
		return nil, yr.Wrap("read the classes", yr.ParamInvalid, err)
	}
	ctx, own := r.Context(), httpapi.CallerTenant(r.Context())
	classes.Code.Tenant = cmp.Or(classes.Code.Tenant, string(httpapi.NamedTenant(r)))
	if own != "" && classes.Code.Tenant != string(own) {
		return nil, httpapi.WrongTenant(own, "the code's tenant", classes.Code.Tenant)
	}
	if err := pinImage(ctx, &classes); err != nil {
		return nil, err
	}
	var names []string
	types := classes.Types()
	check, err := httpapi.Flag(r.URL.Query(), "check")
	if check && len(types) > 0 {
		err = h.actors.CheckCode(ctx, types[0]) // the classes share their code
	}
	if err != nil {
		return nil, err
	}
	for _, t := range types {
		if tenant := httpapi.NamedTenant(r); tenant != "" {
			if err := h.owners.claim(ctx, tenant, t); err != nil {
				return nil, err
			}
		}
		names = append(names, t.Name)
	}
	httpapi.SetAuditSubject(ctx, strings.Join(names, ", "))
	return nil, h.actors.Register(types, nil)
}

// pinImage gives the classes their caller's container, and pins the image.
func pinImage(ctx context.Context, classes *workers.Classes) error {
	env := map[string]any{}
	maps.Copy(env, classes.Code.RuntimeEnv)
	image, err := httpapi.InheritContainer(ctx, env)
	if err != nil || image == "" && env["container"] == nil {
		return err
	}
	env["image"], err = images.Pin(ctx, image)
	env["CONDA"] = true // see launch.RuntimeEnv.RejectedByOldNodes
	classes.Code.RuntimeEnv = env
	return err
}

func (h handler) unregister(r *http.Request, id yr.Actor) (any, error) {
	if err := h.owners.recordFormerOwner(r.Context(), id.System); err != nil {
		return nil, err
	}
	return nil, h.actors.Unregister(id.System)
}

func (h handler) list(r *http.Request, id yr.Actor) (any, error) {
	var page yr.ActorPage[yr.ActorView]
	limit, err := httpapi.Number(r.URL.Query(), "limit", durable.MaxPage, 1, durable.MaxPage)
	if err == nil {
		page.Items, page.More, err = h.actors.List(id.System, r.URL.Query().Get("after"), limit)
	}
	return page, err
}

func (h handler) describe(_ *http.Request, id yr.Actor) (any, error) { return h.actors.Describe(id) }

func (h handler) delete(r *http.Request, id yr.Actor) (any, error) {
	return nil, h.actors.Delete(r.Context(), id)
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

func (h handler) message(r *http.Request, q url.Values) (m actors.Message, _ error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return m, err
	}
	delay, badDelay := seconds(q, "delay")
	wait, badWait := seconds(q, "wait")
	m.QueueTimeout, m.Key = wait, q.Get("key")
	if q.Has("delay") {
		m.Due = time.Now().Add(delay)
	}
	m.Payload, err = h.schema.value(r.Context(), body)
	if len(m.Payload.Notes) > 0 && httpapi.Caller(r.Context()).Role == tokens.User { // notes choose classes that the worker constructs
		return m, httpapi.Forbidden("the role user may send only plain JSON to an actor; %s needs the role developer", notedType)
	}
	return m, errors.Join(badDelay, badWait, err)
}

func (h handler) call(r *http.Request, id yr.Actor) (any, error) {
	q := r.URL.Query()
	oneWay, badAsync := httpapi.Flag(q, "async")
	stored, badStored := httpapi.Flag(q, "stored")
	withNotes, badNoted := httpapi.Flag(q, "noted")
	m, err := h.message(r, q)
	m.To, m.Action, m.Spawn = id, r.PathValue("action"), q.Get("parent")
	err = errors.Join(badAsync, badStored, badNoted, err)
	switch {
	case err != nil:
		return nil, err
	case stored:
		return nil, h.actors.Store(m.WithTrace(r.Context()))
	case oneWay || !m.Due.IsZero():
		return nil, h.actors.Send(r.Context(), m)
	}
	if q.Has("callers") && json.Unmarshal([]byte(q.Get("callers")), &m.Callers) != nil {
		return nil, invalid("?callers=%.80q is no JSON list of actors", q.Get("callers"))
	}
	for i, caller := range m.Callers {
		system, name, _ := strings.Cut(caller, "/")
		if system, err = h.actors.Systems.Stored(r.Context(), httpapi.NamedTenant(r), system); err != nil {
			return nil, err
		}
		m.Callers[i] = system + "/" + name
	}
	result, err := h.actors.Call(r.Context(), m)
	value := h.schema.json(r.Context(), result.Value)
	if withNotes {
		return noted{notedType, value, result.Notes, result.Changed}, err
	}
	return value, err
}

func (h handler) publish(r *http.Request, _ yr.Actor) (any, error) {
	q := r.URL.Query()
	m, err := h.message(r, q)
	if err != nil {
		return nil, err
	}
	m.Topic, m.Action = q.Get("topic"), q.Get("action")
	if m.Topic == "" {
		return nil, invalid("POST /actors publishes, and needs ?topic=; a call goes to /actors/SYSTEM/NAME/ACTION")
	}
	if m.Topic, err = h.actors.Topics.Stored(r.Context(), httpapi.NamedTenant(r), m.Topic); err != nil {
		return nil, err
	}
	if err := h.owners.checkTopic(r.Context(), m.Topic); err != nil {
		return nil, err
	}
	return nil, h.actors.Send(r.Context(), m)
}

func revisionIn(q url.Values, name string) (uint64, error) {
	n, err := httpapi.Number(q, name, 0, 1, math.MaxInt)
	return uint64(n), err //nolint:gosec // not negative
}

func (h handler) history(r *http.Request, id yr.Actor) (any, error) {
	limit, badLimit := httpapi.Number(r.URL.Query(), "limit", 20, 1, httpapi.MaxLimit)
	before, err := revisionIn(r.URL.Query(), "before")
	if err = errors.Join(badLimit, err); err != nil {
		return nil, err
	}
	page, size := yr.ActorPage[yr.ActorRevision]{Items: []yr.ActorRevision{}}, 0
	for s, err := range h.actors.History(id, before) {
		page.More = len(page.Items) == limit || size > maxPageBytes
		if page.More || err != nil {
			return page, err
		}
		v := yr.ActorRevision{Revision: s.Revision, Time: s.Time, From: s.From, State: h.schema.json(r.Context(), s.Value), Tags: s.Tags}
		if s.Err != nil {
			v.Error = yr.Reason(s.Err)
		}
		page.Items, size = append(page.Items, v), size+len(v.State)
	}
	return page, nil
}

func (h handler) restore(r *http.Request, id yr.Actor) (any, error) {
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
		from, err = h.actors.RevisionAt(id, at)
	}
	if err != nil {
		return nil, err
	}
	revision, err := h.actors.Restore(r.Context(), id, from, true)
	return yr.ActorRestored{Revision: revision, From: from}, err
}

func (h handler) describeTypes(r *http.Request, _ yr.Actor) (any, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	names, err := h.schema.add(r.Context(), body)
	return yr.ActorPage[string]{Items: names}, err
}
