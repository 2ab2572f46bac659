package operator

// Keeps the cluster's triggers as the Activators describe them.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/kube"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// triggerPrefix begins the names of the triggers that the operator may delete.
const triggerPrefix = "activator-"

// triggerList is the cluster's answer to a request for its triggers.
type triggerList struct {
	views map[string]appspec.TriggerView // those with triggerPrefix, by name
	err   error
}

// attempt is the last request to store a trigger. Each one logs in to the broker, so it is not repeated in every round.
type attempt struct {
	digest   string // of the trigger, including its password
	err      error
	failures int       // in a row
	retryAt  time.Time // of an attempt that has failed
}

// triggersOf is how the names of an Activator's triggers begin.
func triggersOf(activator string) string {
	return fmt.Sprintf("%s%.50s-%.8s-", triggerPrefix, activator, digest(activator))
}

func triggerName(activator, binding string) string {
	prefix := triggersOf(activator)
	return prefix + shorten(binding, appspec.MaxTriggerName-len(prefix))
}

func listTriggers(ctx context.Context, cluster *client.Client) triggerList {
	var page httpapi.Page[appspec.TriggerView]
	list := triggerList{views: map[string]appspec.TriggerView{}}
	query := url.Values{"tenant": {string(yr.DefaultTenant)}, "limit": {strconv.Itoa(httpapi.MaxLimit)}}
	list.err = cluster.Connection().Get(ctx, httpapi.TriggersPath, query, &page)
	for _, view := range page.Items {
		if view.Application == "" && strings.HasPrefix(view.Name, triggerPrefix) {
			list.views[view.Name] = view
		}
	}
	return list
}

// isWanted reports whether a trigger is in a plan, or belongs to an Activator that has become invalid.
// The plans are by the Activators' names.
func isWanted(name string, plans map[string]plan) bool {
	for activator, p := range plans {
		isPlanned := slices.ContainsFunc(p.triggers, func(t trigger) bool { return t.Name == name })
		if isPlanned || p.err != nil && strings.HasPrefix(name, triggersOf(activator)) {
			return true
		}
	}
	return false
}

// pruneTriggers deletes the triggers of Activators and bindings that are gone.
func (o *Operator) pruneTriggers(ctx context.Context, cluster *client.Client, have triggerList, plans map[string]plan) error {
	maps.DeleteFunc(o.attempts, func(name string, _ attempt) bool { return !isWanted(name, plans) })
	failures := []error{have.err}
	for name := range have.views {
		if !isWanted(name, plans) {
			failures = append(failures, cluster.Connection().Do(ctx, http.MethodDelete, httpapi.TriggersPath+"/"+name, nil, nil))
		}
	}
	return errors.Join(failures...)
}

// applyTriggers stores an Activator's triggers, and returns the Activator's condition.
func (o *Operator) applyTriggers(ctx context.Context, cluster *client.Client, wanted []trigger, have triggerList) condition {
	if have.err != nil {
		return notReady("ClusterUnavailable", "%v", have.err)
	}
	var names, problems []string
	isStarting := false
	for _, t := range wanted {
		view, exists := have.views[t.Name]
		names = append(names, fmt.Sprintf("%s (dead letters: %d)", t.Name, view.DeadLetters))
		if err := o.applyTrigger(ctx, cluster, t, exists); err != nil {
			problems = append(problems, fmt.Sprintf("trigger %s: %s", t.Name, yr.Reason(err)))
		} else if view.Error != "" {
			problems = append(problems, fmt.Sprintf("trigger %s: %s", t.Name, view.Error))
		} else if view.Node == "" {
			isStarting = true
		}
	}
	if len(problems) > 0 {
		return notReady("TriggerFailing", "%s", strings.Join(problems, "; "))
	}
	if isStarting {
		return notReady("Progressing", "no master reads the broker yet")
	}
	return ready("triggers: %s", strings.Join(names, ", "))
}

func (o *Operator) applyTrigger(ctx context.Context, cluster *client.Client, t trigger, exists bool) error {
	if t.secret != "" {
		var secret struct{ Data map[string][]byte }
		if err := call(ctx, secrets, t.secret, kube.Request{}, &secret); err != nil {
			return fmt.Errorf("read the Secret of credentialsSecretRef: %w", err)
		}
		t.User, t.Password = string(secret.Data["username"]), string(secret.Data["password"])
		if t.User == "" || t.Password == "" {
			return yr.E("read a broker's password", yr.ParamInvalid,
				"the Secret %s needs the keys username and password", t.secret)
		}
	}
	last := o.attempts[t.Name]
	if sum := digest(t.Trigger); sum != last.digest {
		last = attempt{digest: sum}
	} else if last.err == nil && exists || last.err != nil && time.Now().Before(last.retryAt) {
		return last.err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	last.err = cluster.Connection().Exchange(ctx, http.MethodPut, httpapi.TriggersPath+"/"+t.Name, nil, t.Trigger, nil)
	if last.err != nil {
		last.failures++
		last.retryAt = time.Now().Add(retry.Delay(interval, time.Minute, last.failures))
	}
	o.attempts[t.Name] = last
	return last.err
}
