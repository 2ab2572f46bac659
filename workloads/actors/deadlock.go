package actors

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Deadlocks between separate calls, as when A calls B while B calls A. A host refuses a circle within one chain of calls.
//
// A call that an action makes, and that waits in a mailbox, stores which actors wait for it. Then it reads all such
// records, so the call that closes a circle finds it on any node.

const (
	deadlockDelay    = 100 * time.Millisecond // shorter waits cost no write
	deadlockInterval = 2 * time.Second
	waitRecordTTL    = 3 * deadlockInterval // of the record of a node that has died
)

// detectDeadlock reports a circle that a waiting request is part of. stop returns when the request's record is removed.
func (a *Actors) detectDeadlock(r *request) (_ <-chan error, stop func()) {
	ctx, cancel := context.WithCancel(a.running)
	found, done := make(chan error, 1), make(chan struct{})
	path := append(slices.Clone(r.Callers), r.To.System+"/"+r.To.Name)
	go func() {
		defer close(done)
		if !retry.Sleep(ctx, deadlockDelay) {
			return
		}
		record := durable.Write{Key: waitsPrefix + rand.Text(), TTL: waitRecordTTL}
		record.Value, _ = json.Marshal(path)                      // it is text
		defer func() { _ = a.store.write(removal(record.Key)) }() // or it expires
		for {
			if a.store.write(record) == nil {
				if cycle := findCycle(path, a.waitingCalls()); cycle != nil {
					found <- Errorf(r.To, yr.InvokeUsage, "actors wait for each other in a circle: %s; %s did not run. Use actors.tell for one of these calls",
						strings.Join(cycle, " -> "), r.Action)
					return
				}
			}
			if !retry.Sleep(ctx, deadlockInterval) {
				return
			}
		}
	}()
	return found, func() {
		cancel()
		<-done
	}
}

// waitingCalls returns the paths of the calls that wait. What cannot be read now is read at the next renewal.
func (a *Actors) waitingCalls() (paths [][]string) {
	for page, err := range a.store.pages(waitsPrefix, "") {
		if err != nil {
			break
		}
		for _, r := range page.Records {
			var path []string
			if json.Unmarshal(r.Value, &path) == nil {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// findCycle returns a circle through the last call of own, or nil. In a path each actor waits for the next.
func findCycle(own []string, paths [][]string) []string {
	waitsFor := map[string][]string{}
	for _, path := range append(paths, own) {
		for i := 1; i < len(path); i++ {
			waitsFor[path[i-1]] = append(waitsFor[path[i-1]], path[i])
		}
	}
	caller, seen := own[len(own)-2], map[string]bool{}
	for routes := [][]string{own[len(own)-2:]}; len(routes) > 0; routes = routes[1:] {
		route := routes[0]
		last := route[len(route)-1]
		if last == caller {
			return route
		}
		for _, next := range waitsFor[last] {
			if !seen[next] {
				seen[next], routes = true, append(routes, append(slices.Clip(route), next))
			}
		}
	}
	return nil
}
