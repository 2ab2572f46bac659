package operator

// The status of a resource: whether it is ready, why not, and which of its fields have no effect.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/pkg/kube"
)

type status struct {
	ObservedGeneration int64          `json:"observedGeneration"`
	Conditions         []condition    `json:"conditions"` // only Ready
	Ignored            []ignoredField `json:"ignored"`
}

// condition has the form of all conditions in Kubernetes.
type condition struct {
	Type               string `json:"type"`
	Status             string `json:"status"` // True, False or Unknown
	Reason             string `json:"reason"`
	Message            string `json:"message"`
	ObservedGeneration int64  `json:"observedGeneration"`
	LastTransitionTime string `json:"lastTransitionTime"` // when Status last changed
}

func ready(format string, args ...any) condition {
	return condition{Type: "Ready", Status: "True", Reason: "Ready", Message: fmt.Sprintf(format, args...)}
}

func notReady(reason, format string, args ...any) condition {
	return condition{Type: "Ready", Status: "False", Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// writeStatus writes a resource's status if it has changed.
func (o *Operator) writeStatus(ctx context.Context, k kind, r *resource, state condition, ignored []ignoredField) error {
	if len(ignored) > 0 {
		state.Message += fmt.Sprintf("; fields without effect: %d, see status.ignored", len(ignored))
	}
	previous := cmp.Or(r.Status.Conditions...)
	state.ObservedGeneration, state.LastTransitionTime = r.Metadata.Generation, previous.LastTransitionTime
	if state.Status != previous.Status {
		state.LastTransitionTime = time.Now().UTC().Format(time.RFC3339)
	}
	if state == previous && slices.Equal(ignored, r.Status.Ignored) {
		return nil
	}
	o.Log.Info("a status has changed", "kind", k.name, "name", r.Metadata.Name, "reason", state.Reason, "message", state.Message)
	err := call(ctx, k, r.Metadata.Name, kube.Request{
		Method:      http.MethodPatch,
		Resource:    "/status",
		ContentType: "application/merge-patch+json",
		Body:        kube.Object{"status": status{r.Metadata.Generation, []condition{state}, ignored}},
	}, nil)
	if errors.Is(err, kube.ErrNotFound) { // it was deleted meanwhile
		return nil
	}
	return err
}

func systemState(ctx context.Context, cluster *client.Client, name string) condition {
	types, err := cluster.ActorTypes(ctx)
	if err != nil {
		return notReady("ClusterUnavailable", "%v", err)
	}
	hosted := 0
	for _, t := range types.Items {
		if t.System == name && len(t.Hosts) > 0 {
			hosted++
		}
	}
	return ready("actor types with a host: %d", hosted)
}

// hostState is ready when all pods have the newest template and are available.
func (have *owned) hostState(name string) condition {
	deployment := have.objects[objectID{deployments, name}]
	wanted, now := deployment.Spec.Replicas, deployment.Status
	if now.ObservedGeneration < deployment.Metadata.Generation {
		return notReady("Progressing", "the Deployment has changed")
	}
	message := fmt.Sprintf("available pods: %d of %d", now.AvailableReplicas, wanted)
	if now.Replicas == wanted && now.UpdatedReplicas == wanted && now.AvailableReplicas == wanted {
		if why := have.objects[objectID{autoscalers, name}].message("ScalingActive", "False"); why != "" {
			return ready("%s; %s", message, why)
		}
		return ready("%s", message)
	}
	if why := cmp.Or(deployment.message("ReplicaFailure", "True"), have.podProblem()); why != "" {
		return notReady("PodFailing", "%s; %s", message, why)
	}
	return notReady("Progressing", "%s, updated: %d", message, now.UpdatedReplicas)
}

// scheduleState is ready unless the latest run of a CronJob is failing or has failed.
func (have *owned) scheduleState() condition {
	if why := have.podProblem(); why != "" {
		return notReady("PodFailing", "%s", why)
	}
	byName := func(a, b objectID) int { return cmp.Compare(a.name, b.name) }
	for _, id := range slices.SortedFunc(maps.Keys(have.objects), byName) {
		if runs := have.objects[id].Status; len(runs.Active) == 0 && runs.LastSuccessfulTime.Before(runs.LastScheduleTime) {
			return notReady("RunFailed", "the last run of CronJob %s has failed; see `kubectl describe cronjob %[1]s`", id.name)
		}
	}
	return ready("schedules: %d", len(have.objects))
}

// message returns the message of a condition that has this status. The object may be nil.
func (l *liveObject) message(conditionType, status string) string {
	if l == nil {
		return ""
	}
	for _, c := range l.Status.Conditions {
		if c.Type == conditionType && c.Status == status {
			return c.Message
		}
	}
	return ""
}

// podProblem describes the first pod that cannot be scheduled, or that has a container which does not start or fails.
func (have *owned) podProblem() string {
	for _, pod := range have.pods {
		if why := pod.Why(); why.Reason == "Unschedulable" {
			return fmt.Sprintf("pod %s: %s", pod.Metadata.Name, why.Message)
		}
		for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
			why := cmp.Or(c.State.Waiting, c.State.Terminated)
			if slices.Contains([]string{"", "ContainerCreating", "PodInitializing", "Completed"}, why.Reason) {
				continue
			}
			message := strings.Join(strings.Fields(cmp.Or(c.LastState.Terminated.Message, why.Message)), " ")
			return fmt.Sprintf("container %s of pod %s: %s %.500s", c.Name, pod.Metadata.Name, why.Reason, message)
		}
	}
	return ""
}
