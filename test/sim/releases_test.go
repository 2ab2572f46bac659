package sim

// The code of the simulated application, and the driver of a job.

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/packages"
	"yr/workloads/actors/workers"
	"yr/workloads/appspec"
	"yr/workloads/parts"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// zipped returns a package that differs for each name.
func zipped(name string) (uri string, content []byte) {
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	file, err := archive.Create("app.py")
	check(err)
	fmt.Fprintln(file, "#", name)
	check(archive.Close())
	return packages.URIOf(packed.Bytes()), packed.Bytes()
}

func packagePath(uri string) string { return "/api/packages/" + strings.Replace(uri, "://", "/", 1) }

// releaseLoader stands for sdk/python/yr/_workloads/releases/loader.py.
type releaseLoader struct{}

func (releaseLoader) call(_ string, args arguments) any {
	policy := tasks.Policy{Concurrency: 1, Crashes: 100, Backoff: 0.1, MaxBackoff: 1, Grace: 1}
	found := parts.Description{
		Tasks:     []parts.Task{{Name: "work", Entry: "app:work", Policy: policy}},
		Schedules: []appspec.Schedule{{Name: "nightly", Task: "work", Cron: "0 12 * * *", Input: []byte("nightly")}},
		Actors: []parts.Actor{{
			Entry: "app:Cart", Class: workers.Class{Name: "Cart", Actions: []string{"set"}, Idle: 2, Attempts: 3},
		}},
	}
	if isLedger(argument[string](args, 0)) {
		found = ledgerParts
	}
	text, err := json.Marshal(found)
	check(err)
	return string(text)
}

// releasedTaskHost runs the application's task, whose input says what it does.
type releasedTaskHost struct {
	*worker
	client *client
	queue  tasks.Queue
}

func (h *releasedTaskHost) call(_ string, args arguments) any {
	news := []controller.Update{}
	for _, work := range argument[[]controller.Work](args, 0) {
		news = append(news, h.attempt(work))
	}
	return news
}

func (h *releasedTaskHost) attempt(work controller.Work) controller.Update {
	if work.Stop != "" {
		return controller.Update{ID: work.ID, Outcome: work.Stop}
	}
	switch verb, due, _ := strings.Cut(string(work.Input), " "); verb {
	case "sleep":
		return controller.Update{ID: work.ID, Sleep: &tasks.Sleep{Events: []tasks.Event{{Name: "never"}}}}
	case "loop":
		return h.round(work, due)
	case "fail":
		return controller.Update{ID: work.ID, Outcome: tasks.Failed, Error: "as asked"}
	}
	return controller.Update{
		ID: work.ID, Outcome: tasks.Succeeded, Output: work.Input, Log: []byte("done\n"), LogEnd: 5,
		Step: "charge 1", Returned: work.Input,
	}
}

// round sleeps until it is due, starts a child, and restarts the task for the next day.
func (h *releasedTaskHost) round(work controller.Work, due string) controller.Update {
	now := h.node.cluster.calendar.now()
	if at, err := time.Parse(time.RFC3339, due); err == nil && at.After(now) {
		return controller.Update{ID: work.ID, Sleep: &tasks.Sleep{Seconds: tasks.Seconds(at.Sub(now).Seconds())}}
	}
	child := controller.Start{Queue: h.queue, Inputs: [][]byte{[]byte("child")}, Parent: work.ID}
	check(h.client.request(h.ctx, h.node, http.MethodPost, httpapi.TasksPath, child, nil))
	next := fmt.Append(nil, "loop ", now.Add(day/2).Format(time.RFC3339))
	return controller.Update{ID: work.ID, Restart: &tasks.Restart{Input: next}}
}

// jobDriver stands for sdk/python/yr/_workloads/jobs/driver.py. Its command prints a line and succeeds.
type jobDriver struct{ *worker }

func (d jobDriver) call(method string, _ arguments) any {
	if method == "place" {
		return map[string]any{"node": d.node.name, "ip": d.ip.String(), "pid": d.pid}
	}
	return map[string]any{"at": 0, "text": []byte("done\n"), "exit_code": 0}
}
