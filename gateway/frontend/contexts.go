package frontend

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/services"
	"yr/workloads/services/transcripts"
)

// transcript is a request about the session contexts of a version.
type transcript struct {
	*http.Request
	urn   yr.URN
	store transcripts.Store
	head  *transcripts.Context // the context that the path names
}

func (h *Handler) registerContexts(mux *http.ServeMux) {
	const all = functionsPath + "/{urn}/session-contexts"
	const one = all + "/{context}"
	for pattern, handle := range map[string]func(transcript) (fields, error){
		"GET " + all: transcript.list, "GET " + one: transcript.show, "GET " + one + "/turns": transcript.turns,
		"GET " + one + "/turns/{turn}": transcript.turn, "GET " + one + "/events": transcript.events, "POST " + one + "/fork": transcript.fork,
		"DELETE " + one: func(t transcript) (fields, error) {
			h.Services.EndContext(t.urn, t.head.ID)
			return fields{}, t.store.Delete(t.Context(), t.head)
		},
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			c := newCall(r)
			if !h.resolveOnOwner(w, r, c) {
				return
			}
			t := transcript{Request: r, urn: c.URN, store: transcripts.Of(h.Records, c.Function)}
			var body fields
			var err error
			if id := r.PathValue("context"); id != "" {
				t.head, err = t.store.Get(r.Context(), id)
			}
			if err == nil {
				body, err = handle(t)
			}
			if err != nil {
				failTranscript(w, err)
				return
			}
			body["functionUrn"] = c.Function.URN
			httpapi.JSON(w, body)
		})
	}
}

func failTranscript(w http.ResponseWriter, err error) {
	status, code := http.StatusServiceUnavailable, "DATASYSTEM_UNAVAILABLE"
	switch {
	case errors.Is(err, transcripts.ErrNoContext):
		status, code = http.StatusNotFound, "SESSION_CONTEXT_NOT_FOUND"
	case errors.Is(err, transcripts.ErrNoTurn):
		status, code = http.StatusNotFound, "TURN_NOT_FOUND"
	case errors.Is(err, transcripts.ErrExists), errors.Is(err, yr.ParamInvalid):
		status, code = http.StatusBadRequest, "INVALID_QUERY"
	}
	httpapi.Write(w, status, fields{"code": code, "message": err.Error()})
}

// The default and maximum sizes of pages.
const (
	defaultPage, maxPage     = 50, 200
	defaultEvents, maxEvents = 100, 1000
)

func (t transcript) showHead(c *transcripts.Context) fields {
	return fields{
		"sessionContextId": c.ID, "functionVersion": t.urn.Version, "createdAt": c.Created.UTC(), "state": "ACTIVE",
		"turnCount": c.Turns, "eventCount": c.Events, "forkedFrom": c.ForkedFrom, "forkTurnId": c.ForkTurn,
	}
}

func (t transcript) list() (fields, error) {
	limit, err := httpapi.Number(t.URL.Query(), "limit", defaultPage, 1, maxPage)
	if err != nil {
		return nil, err
	}
	shown, next := []fields{}, ""
	for c, err := range t.store.Contexts(t.Context(), t.URL.Query().Get("pageToken")) {
		if err != nil {
			return nil, err
		}
		if len(shown) == limit {
			next = c.ID
			break
		}
		shown = append(shown, t.showHead(c))
	}
	return fields{"sessionContexts": shown, "nextPageToken": next}, nil
}

func (t transcript) show() (fields, error) {
	shown := t.showHead(t.head)
	for last, err := range t.store.Turns(t.Context(), t.head, t.head.Turns) {
		if err != nil {
			return nil, err
		}
		shown["lastTurn"] = fields{"turnId": last.ID, "turnIndex": last.Index, "state": stateOf(last)}
	}
	return shown, nil
}

func stateOf(turn *transcripts.Turn) string {
	if turn.Error != "" {
		return "FAILED"
	}
	return "COMPLETED"
}

// value returns text as raw JSON if it is valid JSON, and as a string otherwise.
func value(text string) any {
	if json.Valid([]byte(text)) {
		return json.RawMessage(text)
	}
	return text
}

func showTurn(turn *transcripts.Turn) fields {
	return fields{
		"turnId": turn.ID, "turnIndex": turn.Index, "state": stateOf(turn), "createdAt": turn.Created.UTC(), "startSeq": turn.FirstEvent, "endSeq": turn.LastEvent(),
		"inputs": []any{value(turn.Input)}, "outputs": append([]string{}, turn.Outputs...), "result": value(turn.Result), "error": turn.Error,
	}
}

func (t transcript) turns() (fields, error) {
	limit, errLimit := httpapi.Number(t.URL.Query(), "limit", defaultPage, 1, maxPage)
	from, errFrom := httpapi.Number(t.URL.Query(), "pageToken", 0, 0, math.MaxInt32)
	if err := cmp.Or(errLimit, errFrom); err != nil {
		return nil, err
	}
	shown, next := []fields{}, ""
	for turn, err := range t.store.Turns(t.Context(), t.head, from) {
		if err != nil {
			return nil, err
		}
		if len(shown) == limit {
			next = strconv.Itoa(turn.Index)
			break
		}
		shown = append(shown, showTurn(turn))
	}
	return fields{"turns": shown, "nextPageToken": next}, nil
}

func (t transcript) turn() (fields, error) {
	turn, err := t.store.Turn(t.Context(), t.head, t.PathValue("turn"))
	if err != nil {
		return nil, err
	}
	return showTurn(turn), nil
}

func (t transcript) eventsOf(turn *transcripts.Turn) (events []fields) {
	add := func(source, kind string, data any) {
		seq := turn.FirstEvent + len(events)
		events = append(events, fields{
			"sessionContextId": t.head.ID, "turnId": turn.ID, "seq": seq, "eventId": fmt.Sprint(turn.ID, "-", seq),
			"source": source, "type": kind, "data": data, "schemaVersion": 1, "createdAt": turn.Created.UTC(),
		})
	}
	add("PLATFORM", "input", value(turn.Input))
	for _, output := range turn.Outputs {
		add("SDK", "output", output)
	}
	if turn.Error != "" {
		add("PLATFORM", "error", turn.Error)
	} else {
		add("PLATFORM", "result", value(turn.Result))
	}
	return events
}

func (t transcript) events() (fields, error) {
	query := t.URL.Query()
	limit, errLimit := httpapi.Number(query, "limit", defaultEvents, 1, maxEvents)
	after, errAfter := httpapi.Number(query, "afterSeq", 0, 0, math.MaxInt32)
	if err := cmp.Or(errLimit, errAfter); err != nil {
		return nil, err
	}
	differs := func(parameter string, has any) bool { return query.Get(parameter) != "" && query.Get(parameter) != has }
	shown := []fields{}
	for turn, err := range t.store.Turns(t.Context(), t.head, 0) {
		if err != nil {
			return nil, err
		}
		shown = append(shown, slices.DeleteFunc(t.eventsOf(turn), func(e fields) bool {
			return e["seq"].(int) <= after || differs("turnId", turn.ID) || differs("source", e["source"]) || differs("eventType", e["type"])
		})...)
		if len(shown) >= limit {
			shown = shown[:limit]
			break
		}
	}
	if len(shown) > 0 {
		after = shown[len(shown)-1]["seq"].(int)
	}
	return fields{"events": shown, "nextAfterSeq": after}, nil
}

func (t transcript) fork() (fields, error) {
	var b struct{ TargetSessionCtxID, TargetSessionContextID, TurnID string }
	err := json.NewDecoder(t.Body).Decode(&b)
	target := cmp.Or(b.TargetSessionCtxID, b.TargetSessionContextID)
	if err != nil || target == "" || len(target) > services.MaxID {
		return nil, yr.E("fork", yr.ParamInvalid, `send {"targetSessionCtxId":"…","turnId":"…"}; an id has 1 to %d bytes`, services.MaxID)
	}
	fork, err := t.store.Fork(t.Context(), t.head, b.TurnID, target)
	if err != nil {
		return nil, err
	}
	return t.showHead(fork), nil
}
