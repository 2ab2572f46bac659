package multinode

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
	"yr/workloads/tasks/controllertest"
)

// The lives of invocations as callers and workers see them. An invocation is its path.

const aborted, succeeded, failed = `{"outcome":"ABORTED"}`, `{"outcome":"SUCCEEDED"}`, `{"outcome":"FAILED","error_message":"bad"}`

func (s *stage) invoke(function, parent string) string {
	list := functions + function + "/invocations"
	return fmt.Sprint(list, "/", s.must("POST "+list, `{"input":"in","parent_invocation":`+parent+"}")["invocation_id"])
}

type worker struct {
	controllertest.Batch
	s    *stage
	path string
}

func (s *stage) handed(v string) worker {
	turn := s.Next()
	require.EqualValues(s.t, path.Base(v), turn.Work[0].ID)
	return worker{turn, s, v + "/executions/" + executionID(turn.Work[0].ID, turn.Work[0].Attempt-1)}
}

func (s *stage) started(v string) worker {
	w := s.handed(v)
	s.must("PUT "+w.path+"/start", "")
	return w
}

func (w worker) get(field string) any { return w.s.must("GET "+w.path, "")[field] }
func (w worker) signalled() bool      { return w.get("termination_signal_time") != nil }

func (w worker) exits(finish string) {
	if finish != "" {
		require.Equal(w.s.t, running, w.s.must("PUT "+w.path+"/finish", finish)["worker_status"])
	}
	w.Done <- nil
	w.s.Until(func() bool { return w.get("worker_status") == terminated })
}

// ends waits for that, with executions of these outcomes.
func (s *stage) ends(v string, outcomes ...any) (info fields) {
	s.t.Helper()
	s.Until(func() bool {
		info = s.must("GET "+v, "")
		return info["invocation_status"] == terminated
	})
	var got []any
	for _, e := range info["executions"].([]any) {
		require.Equal(s.t, terminated, e.(fields)["worker_status"])
		got = append(got, e.(fields)["outcome"])
	}
	require.Equal(s.t, outcomes, got)
	return info
}

func TestOneSucceedsAndOneFailsSideBySide(t *testing.T) {
	s := open(t)
	good := s.invoke("plain", "null")
	w := s.handed(good)
	bad := s.invoke("plain", "null")
	other := s.started(bad)
	require.Equal(t, []any{"in", running, nil}, []any{w.get("input"), w.get("worker_status"), w.get("execution_start_time")})
	s.refuses("PUT "+w.path+"/finish", succeeded, 409, "This execution has not yet started")
	s.must("PUT "+w.path+"/start", "")
	s.refuses("PUT "+w.path+"/start", "", 409, "This execution has already started")
	s.must("PUT "+w.path+"/update", `{"latest_output":"half"}`)
	w.exits(succeeded)
	require.Equal(t, "half", w.get("output"))
	s.refuses("PUT "+w.path+"/finish", failed, 409, "This execution has already finished")
	other.exits(failed)
	s.ends(good, "SUCCEEDED")
	s.ends(bad, "FAILED")
	s.refuses("PUT "+good+"/cancel", "", 409, "This invocation has already terminated")
}

func TestLogsComeInPages(t *testing.T) {
	s := open(t)
	v := s.invoke("plain", "null")
	w := s.started(v)
	require.Equal(t, []any{}, s.must("GET "+w.path+"/logs", "")["log_lines"])
	w.Done <- []controller.Update{{ID: w.Work[0].ID, Log: []byte(strings.Repeat("a\n", 250) + "b"), LogEnd: 501}, {ID: w.Work[0].ID, Log: []byte("c"), LogEnd: 502}}
	s.ends(v, nil)
	first := s.must("GET "+w.path+"/logs?max_lines=999", "")
	require.Len(t, first["log_lines"], 250)
	require.Equal(t, []any{"bc"}, s.must(fmt.Sprint("GET ", w.path, "/logs?initial_offset=", first["next_offset"]), "")["log_lines"])
}

func TestCancellingAParentReachesItsChildInAnotherVersion(t *testing.T) {
	s := open(t)
	parent := s.invoke("plain", "null")
	parent = strings.Replace(parent, "LATEST", s.must("GET "+parent, "")["version_id"].(string), 1)
	above := s.started(parent)
	s.must("POST /projects/p/versions", version(spec("child", 1, 0)))
	child := s.invoke("child", `{"function_name":"plain","invocation_id":"`+path.Base(parent)+`"}`)
	below := s.started(child)
	require.False(t, above.signalled() || below.signalled())
	s.must("PUT "+parent+"/cancel", "")
	for _, w := range []worker{above, below} {
		s.Until(w.signalled)
		w.exits(aborted)
	}
	s.ends(parent, "ABORTED")
	require.Equal(t, terminated, s.ends(child, "ABORTED")["parent_invocation"].(fields)["invocation_status"])
}

func TestATimeoutIsSignalledInALaterSecond(t *testing.T) {
	s := open(t)
	v := s.invoke("again", "null")
	w := s.started(v)
	s.Advance(30 * time.Second)
	require.Nil(t, s.must("PUT "+w.path+"/update", `{"latest_output":"1"}`)["termination_signal_time"])
	s.Advance(time.Second)
	s.Until(w.signalled)
	w.exits(aborted)
	require.Greater(t, w.get("termination_signal_time"), s.ends(v, "ABORTED")["creation_time"].(float64)+30)
}

func TestAWorkerIsKilledAfterItsGrace(t *testing.T) {
	s := open(t)
	v := s.invoke("plain", "null")
	w := s.started(v)
	s.Advance(time.Hour)
	s.Until(w.signalled)
	s.Advance(119 * time.Second)
	s.must("PUT "+w.path+"/update", `{"latest_output":"1"}`)
	s.Advance(time.Second)
	s.ends(v, nil)
	s.refuses("PUT "+w.path+"/finish", aborted, 409, "This execution has already terminated")
}

func TestWhatWaitsForASlotEndsWithoutAnExecution(t *testing.T) {
	s := open(t)
	w := s.started(s.invoke("single", "null"))
	cancelled, late := s.invoke("single", "null"), s.invoke("single", "null")
	s.must("PUT "+cancelled+"/cancel", "")
	s.ends(cancelled)
	require.False(t, w.signalled())
	s.Advance(31 * time.Second)
	info := s.ends(late)
	require.Greater(t, info["last_update_time"], info["creation_time"].(float64)+30)
}

func TestFailuresAndDeathsAreRetriedInALaterSecond(t *testing.T) {
	s := open(t)
	v := s.invoke("again", "null")
	for i, finish := range []string{failed, "", succeeded} {
		s.started(v).exits(finish)
		require.Len(t, s.must("GET "+v, "")["executions"], i+1)
		s.Advance(time.Second)
	}
	s.ends(v, "FAILED", nil, "SUCCEEDED")
}

func TestAnUnknownImageFailsItsExecutionAndIsRetriedAsANewInvocation(t *testing.T) {
	s := open(t)
	v := s.invoke("foreign", "null")
	e := s.ends(v, nil)["executions"].([]any)[0].(fields)
	require.Contains(t, e["error_message"], `image "elsewhere" was not built`)
	require.Nil(t, e["worker_details"])
	again, err := s.handler.Forwarder.Controller(controller.Unsharded).Retry(t.Context(), tasks.ID(path.Base(v)), "")
	require.NoError(t, err)
	require.Equal(t, "in", s.ends(path.Dir(v)+"/"+string(again.ID), nil)["input"])
}

func TestAProjectGoesWhenItsInvocationsHaveEnded(t *testing.T) {
	s := open(t)
	w := s.started(s.invoke("plain", "null"))
	s.must("DELETE /projects/p", "")
	s.ends(s.invoke("plain", "null"))
	s.Until(w.signalled)
	s.refuses("POST /projects/p/versions", version(), 400, "The project is being deleted")
	require.NotNil(t, s.must("GET /projects/p", "")["deletion_request_time"])
	w.Done <- nil
	s.Until(func() bool { return len(s.must("GET /projects", "")["projects"].([]any)) == 0 })
	s.must("PUT /projects/p", "")
}
