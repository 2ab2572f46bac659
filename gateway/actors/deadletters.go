package actors

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"slices"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

// The routes of dead letters. They are not below /actors, where any name may be an actor's.

const deadPath = "/yr/v1/actors/dead-letters"

// selection returns the dead letters that a request names, and the systems that it may access; nil means no restriction.
func (h handler) selection(r *http.Request) (of actors.Selection, only []string, err error) {
	q, tenant := r.URL.Query(), httpapi.NamedTenant(r)
	of.Name, of.ID = q.Get("name"), q.Get("id")
	of.System, err = h.system(r, q.Get("system"))
	seesAll := tenant == "" || tenant == yr.DefaultTenant && httpapi.CallerTenant(r.Context()) == ""
	if err != nil || of.System != "" || seesAll {
		return of, nil, err
	}
	only, err = h.owners.systemsOf(tenant)
	return of, append([]string{}, only...), err
}

func (h handler) deadLetters(r *http.Request, _ yr.Actor) (any, error) {
	q := r.URL.Query()
	limit, badLimit := httpapi.Number(q, "limit", 100, 1, httpapi.MaxLimit)
	after, err := base64.RawURLEncoding.DecodeString(q.Get("after"))
	if err != nil {
		err = invalid("?after=%.40q is not the \"next\" of a page", q.Get("after"))
	}
	of, only, denial := h.selection(r)
	if err = errors.Join(badLimit, err, denial); err != nil {
		return nil, err
	}
	page, size, last := yr.ActorPage[yr.DeadLetter]{Items: []yr.DeadLetter{}}, 0, ""
	for l, err := range h.actors.DeadLetters(of, string(after)) {
		if err == nil && only != nil && !slices.Contains(only, l.System) {
			continue
		}
		page.More = len(page.Items) == limit || size > maxPageBytes
		if page.More || err != nil {
			page.Next = base64.RawURLEncoding.EncodeToString([]byte(last))
			return page, err
		}
		if l.Task == "" {
			l.Payload = h.schema.json(r.Context(), l.Value)
		}
		page.Items, size, last = append(page.Items, l.DeadLetter), size+len(l.Payload)+len(l.Error), l.Cursor
	}
	return page, nil
}

// deadLetterAction returns the route that retries or discards dead letters.
func (h handler) deadLetterAction(action func(context.Context, actors.Selection) (int, error)) func(*http.Request, yr.Actor) (any, error) {
	return func(r *http.Request, _ yr.Actor) (any, error) {
		of, only, err := h.selection(r)
		if err != nil {
			return nil, err
		}
		all, err := httpapi.Flag(r.URL.Query(), "all")
		if err != nil || all == (of.ID != "") {
			return nil, errors.Join(err, invalid("name the dead letters with either ?id=ID or ?all"))
		}
		if only == nil {
			count, err := action(r.Context(), of)
			return yr.DeadLetterCount{Count: count}, err
		}
		var total yr.DeadLetterCount
		for _, of.System = range only {
			count, err := action(r.Context(), of)
			total.Count += count
			if err != nil && !errors.Is(err, yr.ObjectNotFound) {
				return total, err
			}
		}
		if total.Count == 0 && !all {
			return nil, yr.E("actors", yr.ObjectNotFound, "there is no dead letter %.80q; `yr actors dead-letters` lists them", of.ID)
		}
		return total, nil
	}
}
