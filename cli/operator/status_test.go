package operator

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"yr/pkg/kube"
)

func TestWhenAResourceIsReady(t *testing.T) {
	const (
		rollingOut = "{spec: {replicas: 1}, status: {replicas: 2, updatedReplicas: 1, availableReplicas: 1}}"
		crashing   = `{containerStatuses: [{name: host, state: {waiting: {reason: CrashLoopBackOff}},
			lastState: {terminated: {message: why}}}]}`
	)
	for _, row := range []struct {
		name              string
		kind              kind
		object, podStatus string
		reason, message   string
	}{
		{"all pods are available", deployments,
			"{spec: {replicas: 2}, status: {replicas: 2, updatedReplicas: 2, availableReplicas: 2}}", "{}", "Ready", "2 of 2"},
		{"the counts are of an earlier spec", deployments,
			"{metadata: {generation: 2}, status: {observedGeneration: 1}}", "{}", "Progressing", "has changed"},
		{"an old pod still runs", deployments, rollingOut,
			"{containerStatuses: [{state: {waiting: {reason: PodInitializing}}}]}", "Progressing", "updated: 1"},
		{"the program crashes", deployments, rollingOut, crashing, "PodFailing", "container host of pod p: CrashLoopBackOff why"},
		{"no machine fits", deployments, rollingOut,
			"{conditions: [{reason: Unschedulable, message: no room}]}", "PodFailing", "no room"},
		{"the pod is refused", deployments,
			"{spec: {replicas: 1}, status: {conditions: [{type: ReplicaFailure, status: 'True', message: over quota}]}}", "{}",
			"PodFailing", "over quota"},
		{"a schedule has not run yet", cronJobs, "{}", "{}", "Ready", "schedules: 1"},
		{"a schedule runs", cronJobs, "{status: {active: [{}], lastScheduleTime: '2030-01-02T00:00:00Z'}}", "{}", "Ready", ""},
		{"a call is failing", cronJobs, "{}", crashing, "PodFailing", "why"},
		{"the last run has failed", cronJobs,
			"{status: {lastScheduleTime: '2030-01-02T00:00:00Z', lastSuccessfulTime: '2030-01-01T00:00:09Z'}}", "{}",
			"RunFailed", "CronJob orders"},
	} {
		t.Run(row.name, func(t *testing.T) {
			have := owned{
				objects: map[objectID]*liveObject{{row.kind, "orders"}: decode[*liveObject](t, row.object)},
				pods:    decode[[]kube.Pod](t, "[{metadata: {name: p}, status: "+row.podStatus+"}]"),
			}
			state := have.scheduleState()
			if row.kind == deployments {
				state = have.hostState("orders")
			}
			assert.Equal(t, row.reason, state.Reason)
			assert.Contains(t, state.Message, row.message)
		})
	}
}
