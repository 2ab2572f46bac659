package actors

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

// The routes of dead letters. They are not below /actors, where any name may be an actor's.

const deadPath = "/yr/v1/actors/dead-letters"

func selection(q url.Values) actors.Selection {
	return actors.Selection{Actor: yr.Actor{System: q.Get("system"), Name: q.Get("name")}, ID: q.Get("id")}
}

// allowedSystems returns the systems whose dead letters a request may access, or nil if there is no restriction.
func (h handler) allowedSystems(ctx context.Context, of actors.Selection) ([]string, error) {
	tenant := httpapi.CallerTenant(ctx)
	switch {
	case tenant == "":
		return nil, nil
	case of.System != "":
		return nil, h.owners.check(ctx, of.System, false)
	}
	own, err := h.owners.systemsOf(tenant)
	return append([]string{}, own...), err
}

func (h handler) deadLetters(r *http.Request, _ yr.Actor) (any, error) {
	q := r.URL.Query()
	limit, badLimit := httpapi.Number(q, "limit", 100, 1, httpapi.MaxLimit)
	after, err := base64.RawURLEncoding.DecodeString(q.Get("after"))
	if err != nil {
		err = invalid("?after=%.40q is not the \"next\" of a page", q.Get("after"))
	}
	only, denial := h.allowedSystems(r.Context(), selection(q))
	if err = errors.Join(badLimit, err, denial); err != nil {
		return nil, err
	}
	page, size, last := yr.ActorPage[yr.DeadLetter]{Items: []yr.DeadLetter{}}, 0, ""
	for l, err := range h.actors.DeadLetters(selection(q), string(after)) {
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
		of := selection(r.URL.Query())
		all, err := httpapi.Flag(r.URL.Query(), "all")
		if err != nil || all == (of.ID != "") {
			return nil, errors.Join(err, invalid("name the dead letters with either ?id=ID or ?all"))
		}
		only, err := h.allowedSystems(r.Context(), of)
		if err != nil {
			return nil, err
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
