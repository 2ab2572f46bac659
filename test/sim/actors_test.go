package sim

// Actors whose state is the list of the numbers that they were sent, and the host that runs their class.

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	actorCount   = 8
	archiveActor = "archive" // gets a message from every action "relay"
)

type actorLoad struct {
	*simulation

	mu        sync.Mutex
	sent      map[string][]int       // acknowledged numbers, by actor
	positions map[string]map[int]int // where calls were told that their numbers are
}

func newActorLoad(s *simulation) *actorLoad {
	classes := map[string]any{
		"code":    map[string]any{"pickle": []byte("List"), "processes": 2},
		"classes": []any{map[string]any{"name": "List", "actions": []string{"add", "relay"}, "idle": 60, "attempts": 100}},
	}
	s.confirm("the actor class is registered", func(ctx context.Context) error {
		return s.user.request(ctx, s.anyNode(), http.MethodPut, "/actors", classes, nil)
	})
	return &actorLoad{simulation: s, sent: map[string][]int{}, positions: map[string]map[int]int{}}
}

func (l *actorLoad) operate(ctx context.Context, number int) error {
	actor, position := fmt.Sprint("list-", l.random.intN(actorCount)), -1
	send := func(action string, reply any) error {
		return l.user.request(ctx, l.anyNode(), http.MethodPost, "/actors/List/"+actor+"/"+action, number, reply)
	}
	var err error
	recipients := []string{actor}
	switch number % 4 {
	case 0:
		err = send("add", &position)
	case 1:
		err = send("add?stored", nil)
	case 2:
		err, recipients = send("relay", &position), append(recipients, archiveActor)
	case 3: // a call with a key may be repeated
		keyed := fmt.Sprint("add?key=", number)
		for err = send(keyed, &position); err != nil && !l.calm.Load() && sleep(ctx, 500*time.Millisecond); {
			err = send(keyed, &position)
		}
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range recipients {
		l.sent[name] = append(l.sent[name], number)
	}
	if position >= 0 {
		if l.positions[actor] == nil {
			l.positions[actor] = map[int]int{}
		}
		if other, taken := l.positions[actor][position]; taken {
			l.violationf("actor %s has had two activations, or lost its state: %d and %d are both at position %d", actor, other, number, position)
		}
		l.positions[actor][position] = number
	}
	return nil
}

func (l *actorLoad) verify() {
	for actor, sent := range l.sent {
		var list []int
		l.confirm("actor "+actor+" has all acknowledged messages", func(ctx context.Context) error {
			if err := l.user.request(ctx, l.anyNode(), http.MethodPost, "/actors/List/"+actor+"/get_state", nil, &list); err != nil {
				return err
			}
			if at := slices.IndexFunc(sent, func(number int) bool { return !slices.Contains(list, number) }); at >= 0 {
				return fmt.Errorf("%d is missing in %v", sent[at], list)
			}
			return nil
		})
		if len(slices.Compact(slices.Sorted(slices.Values(list)))) != len(list) {
			l.violationf("actor %s has applied a message twice: %v", actor, list)
		}
		for position, number := range l.positions[actor] {
			if slices.Index(list, number) != position {
				l.violationf("actor %s has acknowledged %d at position %d, and has %v", actor, number, position, list)
			}
		}
	}
}

type actorHost struct{ *worker }

func (h actorHost) call(_ string, args arguments) any {
	action, state, payload := argument[string](args, 2), argument[[]byte](args, 3), argument[[]byte](args, 5)
	list := []json.RawMessage{}
	_ = json.Unmarshal(state, &list) // a new actor has no state
	value := func(v any) map[string]any {
		text, _ := json.Marshal(v)
		return map[string]any{"data": text}
	}
	if action == "get_state" {
		return map[string]any{"state": value(list), "result": value(list)}
	}
	if action == "set" {
		list = nil
	}
	h.work()
	outcome := map[string]any{"state": value(append(list, payload)), "result": value(len(list))}
	if action == "relay" {
		outcome["effects"] = []any{map[string]any{"system": "List", "name": archiveActor, "action": "add", "payload": value(json.RawMessage(payload))}}
	}
	return outcome
}
