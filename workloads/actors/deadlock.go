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

// Detection of deadlocks between separate call chains, as when A calls B while B calls A. Hosts reject cycles within one chain.
//
// When a call from an action waits in a mailbox, it stores its chain of callers and then reads all stored chains. The call that closes a
// cycle therefore finds it, on any node.

const (
	deadlockDelay    = 100 * time.Millisecond // shorter waits cost no write
	deadlockInterval = 2 * time.Second
	waitRecordTTL    = 3 * deadlockInterval // removes the records of a dead node
)

// detectDeadlock reports a cycle that includes a waiting request. stop ends the detection, and waits until the request's record is removed.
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
		record.Value, _ = json.Marshal(path)                      // cannot fail for strings
		defer func() { _ = a.store.write(removal(record.Key)) }() // on failure, the record expires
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

// waitingCalls returns the chains of all waiting calls. After a read error the result is partial, and the next round reads again.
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

// findCycle returns a cycle through the last call of own, or nil. In a path, each actor waits for the next.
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
