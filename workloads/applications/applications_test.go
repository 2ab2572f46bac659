package applications

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/ownership"
	"yr/workloads/parts"
	"yr/workloads/pool"
	"yr/workloads/tasks"
	"yr/workloads/triggers"
)

// These tests place faults between the steps of a change, on virtual time. test/tasks/test_applications.py has real workers.

var shop = ID{Tenant: "acme", Name: "shop"}

// cluster has real records, and stands in for the workers.
type cluster struct {
	t       *testing.T
	records *engine.Memory
	active  atomic.Pointer[parts.Source]
}

func (c *cluster) Load(context.Context, parts.Source) (parts.Description, error) {
	time.Sleep(time.Second) // so that concurrent releases overlap
	return parts.Description{}, nil
}

func (c *cluster) Activate(_ context.Context, s parts.Source, _ parts.Description) error {
	if s.Sequence > c.active.Load().Sequence {
		c.active.Store(&s)
	}
	return nil
}

func (c *cluster) Remove(context.Context, yr.Tenant, string) error {
	c.active.Store(&parts.Source{})
	return nil
}

func (*cluster) Count(context.Context, yr.Tenant, string) (parts.Stored, error) {
	return parts.Stored{}, nil
}

func (*cluster) Remaining(context.Context, yr.Tenant, string) (tasks.Remaining, error) {
	return tasks.Remaining{}, nil
}

func (*cluster) Inspect(_ context.Context, f *yr.Function) error {
	f.Service.Interface = yr.InterfaceASGI
	return nil
}

func (*cluster) Check(context.Context, *yr.Function) (string, error) { return "", nil }
func (*cluster) Hold(context.Context, *yr.Function) func()           { return func() {} }
func (*cluster) IsRunning(context.Context, *yr.Function) bool        { return false }
func (*cluster) Serve(*yr.Function)                                  {}
func (*cluster) Discard(context.Context, *yr.Function)               {}

func (c *cluster) open(component interface {
	Open(context.Context) error
	Close(context.Context) error
}) {
	require.NoError(c.t, component.Open(c.t.Context()))
	c.t.Cleanup(func() { _ = component.Close(context.Background()) })
}

func (c *cluster) node(name yr.Node, records durable.Store) *Applications {
	nodes := func(context.Context) ([]yr.NodeView, error) {
		return []yr.NodeView{{ID: name}}, nil
	}
	member := ownership.New(ownership.Options{Node: name, Master: name == "master", Records: records, Nodes: nodes})
	registry := functions.New(functions.Options{Records: records})
	a := New(Options{Member: member, Registry: registry, Services: c, Parts: c, Triggers: triggers.New(triggers.Options{Member: member})})
	c.open(member)
	c.open(registry)
	c.open(a)
	return a
}

func withCluster(t *testing.T, test func(*testing.T, *cluster, *Applications)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, records: engine.NewMemory()}
		c.active.Store(&parts.Source{})
		c.open(c.records)
		test(t, c, c.node("master", c.records))
	})
}

// request declares the service web, and a service that has the name of the code.
func request(code string) appspec.Request {
	return appspec.Request{Manifest: appspec.Manifest{Package: code, Services: []appspec.Service{{Name: "web"}, {Name: code}}}}
}

func deploy(t *testing.T, a *Applications, req appspec.Request) appspec.Outcome {
	out, err := a.Deploy(t.Context(), shop, req)
	assert.NoError(t, err)
	return out
}

// running returns the code of the current release, after checking that all parts have it.
func (c *cluster) running(a *Applications) string {
	synctest.Wait()
	v, err := a.Get(c.t.Context(), shop)
	code, services := v.Release.Package, a.opt.Registry.All()
	if !errors.Is(err, yr.InstanceNotFound) {
		require.Equal(c.t, appspec.StateReady, v.State, err)
	}
	require.Equal(c.t, code, c.active.Load().Package)
	require.Len(c.t, services, len(v.Release.Services))
	for _, f := range services {
		require.Equal(c.t, code, f.Package)
	}
	return code
}

// faultyRecords applies a number of transactions. Then either the node is cut off, or one answer is lost.
type faultyRecords struct {
	durable.Store
	left   atomic.Int32
	cutOff bool
}

func (f *faultyRecords) Apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	left := f.left.Add(-1)
	if left < 0 && f.cutOff {
		return durable.Result{}, errors.New("cut off")
	}
	result, err := f.Store.Apply(ctx, t)
	if left == -1 {
		return durable.Result{}, errors.New("no answer")
	}
	return result, err
}

func (f *faultyRecords) Renew(ctx context.Context, lease durable.Lease) error {
	if f.left.Load() < 0 && f.cutOff {
		return durable.ErrLeaseGone
	}
	return f.Store.Renew(ctx, lease)
}

func TestAFaultAtAnyWriteLeavesOneWholeRelease(t *testing.T) {
	for name, row := range map[string]struct {
		before, after string
		cutOff        bool
	}{
		"first release, cut off": {"", "two", true},
		"release, cut off":       {"one", "two", true},
		"release, answer lost":   {"one", "two", false},
		"removal, cut off":       {"one", "", true},
		"removal, answer lost":   {"one", "", false},
	} {
		for writes, faulted := int32(0), true; faulted; writes++ {
			faulted = false
			t.Run(fmt.Sprint(name, " after ", writes), func(t *testing.T) {
				withCluster(t, func(t *testing.T, c *cluster, master *Applications) {
					if row.before != "" {
						deploy(t, master, request(row.before))
					}
					records := &faultyRecords{Store: c.records, cutOff: row.cutOff}
					records.left.Store(writes)
					other, possible := c.node("other", records), []string{row.after}
					if row.after == "" {
						if other.Remove(t.Context(), shop, true) != nil {
							possible = append(possible, row.before)
						}
					} else if _, err := other.Deploy(t.Context(), shop, request(row.after)); err != nil {
						possible = []string{row.before}
					}
					faulted = records.left.Load() < 0
					time.Sleep(3 * ownership.LeaseTTL)
					require.Contains(t, possible, c.running(master))
					deploy(t, master, request("three"))
					require.Equal(t, "three", c.running(master))
				})
			})
		}
	}
}

func TestConcurrentReleasesTakeTurnsAndOldOnesAreDropped(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster, master *Applications) {
		nodes := []*Applications{master, c.node("other", c.records)}
		var all sync.WaitGroup
		for i := range KeptReleases + 2 {
			all.Go(func() { deploy(t, nodes[i%2], request(fmt.Sprint("code", i))) })
		}
		all.Wait()
		history, err := master.History(t.Context(), shop)
		require.NoError(t, err)
		require.Equal(t, KeptReleases+2, history[0].Number)
		require.Equal(t, history[0].Package, c.running(master))
		kept, err := Packages(t.Context(), c.records)
		require.NoError(t, err)
		require.Len(t, kept, KeptReleases)

		_, err = master.Rollback(t.Context(), shop, 2, "")
		require.ErrorContains(t, err, "no such release")
		_, err = master.Rollback(t.Context(), shop, 3, "")
		require.NoError(t, err)
		require.Equal(t, kept[0], c.running(master))
	})
}

// shortLived lets temporary records expire after five seconds.
type shortLived struct{ durable.Store }

func (s shortLived) Apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	for i, w := range t.Do {
		t.Do[i].TTL = min(w.TTL, 5*time.Second)
	}
	return s.Store.Apply(ctx, t)
}

func TestARollbackHasTodaysSecretsAndItsOwnVariables(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster, _ *Applications) {
		a := c.node("other", shortLived{c.records})
		snapshot := func() string { return c.active.Load().Env[pool.SecretsVariable] }
		var snapshots []string
		for _, code := range []string{"one", "two"} {
			require.NoError(t, a.ChangeSecrets(t.Context(), shop, appspec.SecretChanges{Set: map[string]string{"KEY": "hush " + code, "UNUSED": "x"}}))
			req := request(code)
			req.Secrets, req.Variables = []string{"KEY"}, map[string]string{"GIVEN": "hush " + code}
			shown, _ := json.Marshal([]any{deploy(t, a, req), a.opt.Registry.All(), c.active.Load()})
			require.NotContains(t, string(shown), "hush")
			snapshots = append(snapshots, snapshot())
		}
		_, err := a.Rollback(t.Context(), shop, 0, "")
		require.NoError(t, err)
		time.Sleep(10 * time.Second)
		reader := &Snapshots{Records: c.records}
		for id, key := range map[string]string{snapshots[0]: "hush one", snapshot(): "hush two"} {
			values, err := reader.Values(t.Context(), shop.Tenant, id)
			require.NoError(t, err)
			require.Equal(t, map[string]string{"KEY": key, "GIVEN": "hush one"}, values)
		}
		_, err = reader.Values(t.Context(), "other", snapshot())
		require.ErrorIs(t, err, yr.UserCodeLoad)

		require.NoError(t, a.Remove(t.Context(), shop, false))
		for r := range durable.All(t.Context(), c.records, "applications/") {
			t.Errorf("%s is left", r.Key)
		}
	})
}

func TestInvalidReleasesAreRefused(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster, a *Applications) {
		for want, edit := range map[string]func(*appspec.Request){
			"declares nothing":     func(r *appspec.Request) { r.Services = nil },
			"at most 50":           func(r *appspec.Request) { r.Services = make([]appspec.Service, MaxServices+1) },
			"two services":         func(r *appspec.Request) { r.Services[1].Name = "web" },
			"small letters":        func(r *appspec.Request) { r.Services[1].Name = "My_Web" },
			"give it to one":       func(r *appspec.Request) { r.Services[0].Hosts, r.Services[1].Hosts = []string{"a"}, []string{"a"} },
			"inside the upload":    func(r *appspec.Request) { r.ImportPaths = []string{"../src"} },
			"secrets set A B":      func(r *appspec.Request) { r.Secrets = []string{"A", "B"} },
			"both in env":          func(r *appspec.Request) { r.Secrets, r.Options.Env = []string{"A"}, map[string]string{"A": ""} },
			"yr sets the variable": func(r *appspec.Request) { r.Variables = map[string]string{pool.SecretsVariable: ""} },
			"at most 98304": func(r *appspec.Request) {
				r.Variables = map[string]string{"A": strings.Repeat("x", appspec.MaxSecretBytes)}
			},
			"bytes as JSON": func(r *appspec.Request) {
				r.Options.Env = map[string]string{"A": strings.Repeat("x", MaxVariableBytes)}
			},
		} {
			req := request("one")
			edit(&req)
			_, err := a.Deploy(t.Context(), shop, req)
			require.ErrorContains(t, err, want)
			require.ErrorIs(t, err, yr.ParamInvalid)
		}
		require.Empty(t, c.running(a))
	})
	for _, name := range []string{"", "Shop", "a/b", "a--b", "a.b", strings.Repeat("a", appspec.MaxName+1)} {
		require.Error(t, ID{Tenant: "acme", Name: name}.Check(), name)
	}
}

func TestAnOlderNodeCannotStartAServiceWithoutItsSecrets(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster, a *Applications) {
		deploy(t, a, request("one"))
		var stored yr.Function
		_, err := a.store.get(t.Context(), "functions/acme/0@shop@web/latest", &stored)
		require.NoError(t, err)
		require.ErrorContains(t, stored.Check("web"), "upgrade")
		require.Equal(t, "python3", c.node("other", c.records).opt.Registry.Get(shop.urn("web")).Runtime)
	})
}

func TestRedact(t *testing.T) {
	values := map[string]string{"URL": "pg://ada:s3cret%21@db", "PEM": "first-line\nsecond-line", "DEBUG": "1"}
	got := redact(`line 1: pg://ada:s3cret%21@db refused s3cret! and 'first-line\nsecond-line'`, values)
	require.Equal(t, `line 1: ${URL} refused ${URL} and '${PEM}\n${PEM}'`, got)
}
