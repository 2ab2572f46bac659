package sim

// One day in the life of a cluster. Each day has new names, and ends with the same live set as the day before.

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
	"yr/workloads/appspec"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

const (
	application  = "shop" // gets a release every day
	keptReleases = 20
)

// agingCluster has a master, an agent and a pool.
type agingCluster struct {
	*cloud
	agent            *node
	today            int         // counts the days with work
	oldQueue         tasks.Queue // of the release that has the two tasks that never end
	endless, sleeper tasks.ID
}

func startAging(t *testing.T, options ...func(*simulation)) *agingCluster {
	runtime.MemProfileRate = heapSampleRate
	c := &agingCluster{cloud: startCloud(t, 1, 1, 100*time.Millisecond, func(c *cloud) {
		for _, apply := range options {
			apply(c.simulation)
		}
		c.pool.IdleTime = time.Second
		c.settings = []string{`values.log_level="ERROR"`} // each log file has a goroutine that only ends with the process
	})}
	c.agent = c.all()[1]
	// The Raft log holds a mutex while it syncs a new segment, which would stop virtual time.
	c.founder.disk.instant.Store(true)
	c.quickWork.Store(true)
	c.oldQueue = c.release(application, "first")
	c.sleeper = c.startTask(c.oldQueue, "sleep")
	c.endless = c.startTask(c.oldQueue, "loop")
	for number := range keptReleases { // from now on, each release replaces another
		c.release(application, fmt.Sprint("early-", number))
	}
	return c
}

// live lets a night pass, and does a day's work.
func (c *agingCluster) live() {
	extraVirtualSeconds.Add(60)
	c.today++
	c.skip(day)
	c.tracef("day %d", c.today)
	var work sync.WaitGroup
	for _, kind := range []func(){c.useApplication, c.usePreview, c.useJob, c.useTenant, c.useServer, c.useScript} {
		work.Go(kind)
	}
	work.Wait()
	c.usePoolMachine()
	c.ledger.mu.Lock()
	defer c.ledger.mu.Unlock()
	clear(c.ledger.runs) // these two would keep ended daemons in memory
	visitors.Clear()
}

// checkLiveSet fails if a cleanup has taken too much.
func (c *agingCluster) checkLiveSet() {
	for _, id := range []tasks.ID{c.sleeper, c.endless} {
		var task tasks.View
		c.send(http.MethodGet, httpapi.TasksPath+"/"+string(id), nil, &task)
		if task.Invocation.Ended != 0 || id == c.endless && task.Invocation.Round < c.today/2 {
			c.violationf("task %s has not gone on: %+v", id, task.Invocation)
		}
	}
	for prefix, want := range map[string]int{
		"applications/data/snapshots/": keptReleases + 1, "packages/heads/": keptReleases + 1,
		"access/names/": 2, "actors/heads/": 1,
	} {
		page, err := c.founder.current().run.records.Range(c.t.Context(), prefix, durable.PrefixEnd(prefix), 0)
		if len(page.Records) < want {
			c.violationf("%d records are left under %s instead of %d: %v", len(page.Records), prefix, want, err)
		}
	}
}

// name returns a name that no other day uses. Its length is the same on all days.
func (c *agingCluster) name(stem string) string { return fmt.Sprintf("%s%04d", stem, c.today) }

func (c *agingCluster) must(err error) {
	if err != nil {
		c.violationf("day %d: %v", c.today, err)
	}
}

// send makes a request to the agent, which must succeed.
func (c *agingCluster) send(method, path string, body, reply any, headers ...string) {
	c.must(c.outside.request(c.t.Context(), c.agent, method, path, body, reply, headers...))
}

// upload stores a package, and returns its URI.
func (c *agingCluster) upload(name string) string {
	uri, content := zipped(name)
	c.send(http.MethodPut, packagePath(uri), content, nil)
	return uri
}

// release deploys new code with a new secret, and returns the queue of its task.
func (c *agingCluster) release(name, version string) tasks.Queue {
	c.send(http.MethodPost, httpapi.ApplicationsPath+"/"+name+"/releases", appspec.Request{
		Variables: map[string]string{"PASSWORD": version},
		Manifest: appspec.Manifest{
			Package: c.upload(version), Runtime: "python3", Entries: []appspec.Entry{{Name: "app"}},
			Services: []appspec.Service{{Name: "web", Handler: "app.handle"}},
			Triggers: []appspec.Trigger{{Name: "in", Source: appspec.Source{Stream: triggerStream}, Task: "work"}},
		},
	}, nil)
	var found httpapi.TaskQueue
	c.send(http.MethodGet, httpapi.TasksPath+"/functions?name=work&project="+name, nil, &found)
	return found.Queue
}

// startTask starts a task with a key and a large argument.
func (c *agingCluster) startTask(queue tasks.Queue, input string) tasks.ID {
	key := c.name(input)
	value := bytes.Repeat([]byte(key), 70<<10/len(key))
	c.send(http.MethodPost, httpapi.TasksPath+"/values", httpapi.TaskValue{Queue: queue, Value: value}, nil)
	var ids []tasks.ID
	c.send(http.MethodPost, httpapi.TasksPath, controller.Start{
		Queue: queue, Inputs: [][]byte{[]byte(input)}, Values: []string{fmt.Sprintf("%x", sha256.Sum256(value))},
		Key: key, Request: fmt.Sprint(key, "-", queue),
	}, &ids)
	return ids[0]
}

func (c *agingCluster) awaitTask(id tasks.ID, want tasks.State) {
	var results []httpapi.TaskResult
	c.send(http.MethodPost, httpapi.TasksPath+"/wait", httpapi.TaskWait{IDs: []tasks.ID{id}, Seconds: 10}, &results)
	if len(results) != 1 || results[0].State != want {
		c.violationf("day %d: task %s should be %s: %+v", c.today, id, want, results)
	}
}

// useParts makes a release, and uses its task, service and actor class.
func (c *agingCluster) useParts(name string) {
	queue := c.release(name, c.name(name))
	c.awaitTask(c.startTask(queue, "succeed"), tasks.Succeeded)

	web := "/invocations/default/" + name + "/web/"
	c.send(http.MethodPost, web, name+" later", nil, "X-Invoke-Type: async")
	c.send(http.MethodPost, web, name+" now", nil,
		fmt.Sprintf(`X-Instance-Session: {"sessionID":%q,"sessionTTL":1,"concurrency":1}`, c.name("visit")))

	carts := "/actors/" + name + ".Cart/"
	c.send(http.MethodPost, carts+"regular/set?stored", c.name("stored"), nil)
	c.send(http.MethodPost, carts+"regular/set?key="+c.name("key"), c.name("keyed"), nil)
	c.send(http.MethodPost, carts+c.name("guest")+"/set", 1, nil)
	c.send(http.MethodDelete, carts+c.name("guest"), nil, nil)
}

func (c *agingCluster) useApplication() {
	c.useParts(application)
	c.awaitTask(c.startTask(c.oldQueue, "fail"), tasks.Failed)
	id := c.startTask(c.oldQueue, "sleep")
	task := httpapi.TasksPath + "/" + string(id)
	c.send(http.MethodPost, task+"/events", controller.Message{Name: "unread", Value: []byte("1"), Key: "once"}, nil)
	c.send(http.MethodPost, task+"/cancel", nil, nil)
	c.awaitTask(id, tasks.Cancelled)
}

// usePreview deploys an application for one day.
func (c *agingCluster) usePreview() {
	c.useParts(c.name("preview"))
	c.send(http.MethodDelete, httpapi.ApplicationsPath+"/"+c.name("preview")+"?delete_data=true", nil, nil)
}

func (c *agingCluster) useJob() {
	id := c.name("job")
	c.send(http.MethodPost, "/yr/v1/jobs", yr.Submission{ID: id, Command: "true", WorkingDir: c.upload(id)}, nil)
	var log []byte
	c.send(http.MethodGet, "/yr/v1/jobs/"+id+"/log?follow=true", nil, &log)
	if !bytes.Contains(log, []byte("done")) {
		c.violationf("%s has printed %q", id, log)
	}
}

// useTenant has a tenant for one day, with a token and an actor class.
func (c *agingCluster) useTenant() {
	var issued tokens.Issued
	tenant, class := c.name("tenant"), c.name("Class")
	c.send(http.MethodPost, "/yr/v1/tokens", tokens.Request{Tenant: yr.Tenant(tenant), Role: tokens.Developer}, &issued)
	as := "Authorization: Bearer " + issued.Text
	c.send(http.MethodPut, "/actors", map[string]any{
		"code":    map[string]any{"pickle": []byte(class), "processes": 1, "tenant": tenant},
		"classes": []any{map[string]any{"name": class, "actions": []string{"set"}, "idle": 2}},
	}, nil, as)
	c.send(http.MethodPost, "/actors/"+class+"/one/set", 1, nil, as)
	c.send(http.MethodDelete, httpapi.TenantsPath+"/"+tenant, nil, nil)
}

// useServer works in a program that never ends.
func (c *agingCluster) useServer() {
	c.must(c.agent.inProgram(c.t.Context(), func(ctx context.Context, client *sdk.Client) error {
		instance := c.useInstance(ctx, client, "server")
		c.useStream(ctx, client.Data(), c.name("durable"), false)
		c.useStream(ctx, client.Data(), c.name("replicated"), true)
		return errors.Join(
			instance.Terminate(ctx),
			client.Data().DeleteStream(ctx, c.name("durable")),
			client.Data().DeleteStream(ctx, c.name("replicated")),
			client.Data().Set(ctx, c.name("key"), []byte("x"), datasystem.Mode(yr.WriteThrough), datasystem.TTL(day)),
			callLoad{c.simulation}.expect(ctx, client.Function("work", "double").Call(ctx, 1), 2),
		)
	}))
}

// useScript works in a program that exits without releasing anything.
func (c *agingCluster) useScript() {
	defer c.founder.endProgram()
	c.must(c.founder.inProgram(c.t.Context(), func(ctx context.Context, client *sdk.Client) error {
		c.useInstance(ctx, client, "script")
		return errors.Join(
			client.CreateResourceGroup(ctx, spreadGroup(c.name("group"), 2, 1)),
			client.Function("work", "make").With(near(c.agent)).Call(ctx, 1).Wait(ctx),
		)
	}))
}

func (c *agingCluster) useInstance(ctx context.Context, client *sdk.Client, stem string) *sdk.Instance {
	options := near(c.founder)
	options.Name, options.RecoverRetryTimes = c.name(stem), 1
	instance, err := client.Class("recoverable", "Visitor").With(options).Create(ctx, c.today, make([]byte, 8<<10))
	c.must(err)
	result := instance.Call(ctx, "visit", 1)
	defer result.Release()
	c.must(result.Wait(ctx))
	return instance
}

func (c *agingCluster) useStream(ctx context.Context, client *datasystem.Client, name string, replicated bool) {
	options := datasystem.StreamOptions{Durable: true, Replicated: replicated, PageSize: 4096, MaxSize: 1 << 20}
	s := openNumbered(ctx, name, options, c.agent, c.agent, c.agent)
	c.must(s.send(ctx, 3))
	s.consume(ctx, 3)
	c.must(errors.Join(s.producer.Close(), s.consumer.Close(), client.DeleteSubscription(ctx, name, "reader")))
}

// usePoolMachine makes a call for which the pool starts a machine, and waits until that is gone.
func (c *agingCluster) usePoolMachine() {
	c.must(c.agent.inProgram(c.t.Context(), func(ctx context.Context, client *sdk.Client) error {
		return callLoad{c.simulation}.expect(ctx, client.Function("work", "double").With(wholePoolNode).Call(ctx, 2), 4)
	}))
	machine := c.ledger.nodeOf("call 2")
	defer zerolog.SetGlobalLevel(zerolog.GlobalLevel())
	zerolog.SetGlobalLevel(zerolog.Disabled) // a killed daemon logs errors while it is closed
	c.awaitZero()
	<-machine.current().ended
	logs, _ := filepath.Glob(filepath.Join(c.logDir(), string(machine.name)+"*"))
	for _, path := range append(logs, machine.dir) {
		check(os.RemoveAll(path))
	}
	// Its connections are reset, as they would be by the timeouts of TCP.
	c.net.change(func() { machine.off, machine.sockets = false, nil })
	c.deaths.mu.Lock()
	defer c.deaths.mu.Unlock()
	c.deaths.of(machine.name).slots = nil // the daemon's memory
}
