// Package sandboxes serves the client openyuanrong-sandbox, `yrcli sandbox` and `yrcli exec`. A sandbox in a container belongs
// to workloads/sandboxes. One without is an instance of SandboxInstance, in sdk/python/yr/sandbox.
package sandboxes

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/retry"
	"yr/pkg/tokens"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/sandboxes"
)

const (
	module, class = "yr.sandbox.instance", "SandboxInstance"

	maxConcurrency = 64        // calls of one sandbox; a command that is attached takes up to two
	createTimeout  = 60        // seconds
	longestBoot    = time.Hour // of a machine, for a sandbox without a timeout
	maxInstances   = 100_000
)

// Handler serves the routes.
type Handler struct {
	Client    func(context.Context, core.Tenant) (*yr.Client, error)               // the tenant's shared client; not to be closed
	Instances func(ctx context.Context, limit int) httpapi.Page[core.InstanceView] // of the whole cluster
	Ring      tokens.RingSource                                                    // the cluster's tokens, which no sandbox may see
	Sandboxes *sandboxes.Sandboxes
}

// Register adds the routes.
func (h Handler) Register(mux *http.ServeMux) {
	h.registerProxies(mux)
	mux.HandleFunc("GET "+WatchPath, h.watch)
	for pattern, serve := range map[string]func(*http.Request, *yr.Client) (any, error){
		"POST " + httpapi.SandboxesPath:                               h.create,
		"POST " + httpapi.SandboxesPath + "/{id}/invoke":              h.invoke,
		"POST " + httpapi.SandboxesPath + "/{id}/pause":               h.pause,
		"POST " + httpapi.SandboxesPath + "/{id}/resume":              h.resume,
		"PUT " + httpapi.SandboxesPath + "/{id}/handles/{handle}":     h.hold,
		"DELETE " + httpapi.SandboxesPath + "/{id}/handles/{handle}":  h.release,
		"POST " + httpapi.SandboxesPath + "/{id}/snapshots":           h.takeSnapshot,
		"POST " + httpapi.SandboxesPath + "/{id}/reload":              notOffered("reload, which restores memory,"),
		"PUT " + httpapi.SandboxesPath + "/{id}/network":              notOffered("changing the network policy"),
		"GET " + httpapi.SnapshotsPath:                                h.listSnapshots,
		"GET " + httpapi.SnapshotsPath + "/{id}":                      h.getSnapshot,
		"DELETE " + httpapi.SnapshotsPath + "/{id}":                   h.deleteSnapshot,
		"GET " + httpapi.SandboxesPath:                                h.list,
		"GET " + httpapi.SandboxesPath + "/{id}":                      func(r *http.Request, _ *yr.Client) (any, error) { return h.find(r) },
		"DELETE " + httpapi.SandboxesPath + "/{id}":                   h.delete,
		"POST " + httpapi.SandboxesPath + "/{id}/commands":            h.start,
		"POST " + httpapi.SandboxesPath + "/{id}/commands/{n}/input":  h.input,
		"POST " + httpapi.SandboxesPath + "/{id}/commands/{n}/output": h.output,
	} {
		mux.Handle(pattern, httpapi.JSONHandler(func(r *http.Request) (any, error) {
			client, err := h.Client(r.Context(), httpapi.HeaderTenant(r))
			if err != nil {
				return nil, err
			}
			return serve(r, client)
		}))
	}
}

func invalid(format string, args ...any) error {
	return core.E("sandbox", core.ParamInvalid, format, args...)
}

func readBody(r *http.Request, into any) error {
	if err := json.NewDecoder(r.Body).Decode(into); err != nil {
		return invalid("the body cannot be read (%v); docs/http-workloads.md has its fields", err)
	}
	return nil
}

func enveloped(v any) (any, error) {
	text, err := json.Marshal(v)
	return httpapi.SandboxEnvelope{Code: http.StatusOK, Data: text}, err
}

func (h Handler) create(r *http.Request, client *yr.Client) (any, error) {
	var w httpapi.SandboxSpec
	if err := readBody(r, &w); err != nil {
		return nil, err
	}
	o, err := optionsOf(&w)
	if err := cmp.Or(err, refuseUnsupported(&w)); err != nil {
		return nil, err
	}
	timeout := o.ScheduleTimeout + time.Second // let the scheduler time out first, since its error has the reason
	if hasDefaultTimeout(&w) {
		timeout += longestBoot
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	_, fromContainer := httpapi.CallerContainer(ctx)
	if fromContainer || w.Image != "" || w.Rootfs != nil || w.SnapshotID != "" || len(w.Network) > 0 {
		return h.createContained(ctx, r, client, &w, &o)
	}
	box, err := createUncontained(ctx, client, &w, o)
	if err != nil {
		return nil, err
	}
	made := httpapi.SandboxCreated{SandboxID: box.ID(), InstanceID: box.ID(), Status: "running"}
	if made.URLs, err = call[map[int]string](ctx, box, "get_internal_urls"); err != nil {
		if w.Name == "" { // the caller cannot find it to delete it
			_ = box.Terminate(context.WithoutCancel(ctx))
		}
		return nil, err
	}
	return enveloped(made)
}

func hasDefaultTimeout(w *httpapi.SandboxSpec) bool {
	return w.CreateTimeout == 0 && w.ScheduleTimeout == 0
}

// createUncontained spends a default timeout in those of instances, which do not run while a machine is starting.
func createUncontained(ctx context.Context, client *yr.Client, w *httpapi.SandboxSpec, o yr.InvokeOptions) (*yr.Instance, error) {
	deadline := time.Now()
	if hasDefaultTimeout(w) {
		deadline, o.ScheduleTimeout = deadline.Add(o.ScheduleTimeout), 0
	}
	for {
		box, err := client.Class(module, class).With(o).Create(ctx, nil, w.Env)
		if core.CodeOf(err) != core.ResourceNotEnough || time.Now().After(deadline) || !retry.Sleep(ctx, time.Second) {
			return box, err
		}
	}
}

func optionsOf(w *httpapi.SandboxSpec) (o yr.InvokeOptions, _ error) {
	switch {
	case w.Tunnel.Enabled:
		return o, invalid("a tunnel to an upstream needs a gateway, and yr has none; use an address that the node reaches")
	case w.CreateTimeout < 0 || w.IdleTimeout < 0:
		return o, invalid("a timeout is negative; give seconds, or leave it out")
	}
	o = yr.InvokeOptions{
		Name: cmp.Or(w.Name, "sandbox-"+strings.ToLower(core.NewID().String())), Namespace: w.Namespace, GetIfExists: true, Detached: true,
		Runtime: w.Runtime, CPU: w.CPU, Memory: w.Memory, Concurrency: maxConcurrency, Unordered: true,
		IdleTimeout:     time.Duration(w.IdleTimeout) * time.Second,
		ScheduleTimeout: time.Duration(cmp.Or(w.CreateTimeout, createTimeout)) * time.Second,
	}
	if w.CPULimit > 0 || w.MemoryLimit > 0 {
		o.RuntimeEnv = map[string]any{"cpu_limit": w.CPULimit, "mem_limit": w.MemoryLimit}
	}
	for _, text := range w.Ports {
		protocol, number, ok := strings.Cut(strings.ToLower(text), ":")
		if !ok {
			protocol, number = "tcp", text
		}
		port, err := strconv.ParseUint(number, 10, 16)
		if err != nil || port == 0 || protocol != "tcp" && protocol != "http" && protocol != "https" {
			return o, invalid("%.40q is no port; write 8080, or tcp:8080, http:8080 or https:8443", text)
		}
		o.Ports = append(o.Ports, uint16(port))
	}
	return o, nil
}

// sandboxes returns the sandboxes of the request's tenant, filtered by ?namespace=.
func (h Handler) sandboxes(r *http.Request) (_ httpapi.Page[core.InstanceView], err error) {
	all, namespace := h.Instances(r.Context(), maxInstances), r.URL.Query().Get("namespace")
	recorded := httpapi.RecordedSandboxes(h.Sandboxes.Recorded)
	all.Items, err = recorded.AddTo(r.Context(), all.Items, httpapi.HeaderTenant(r), "", "")
	page := httpapi.Page[core.InstanceView]{Items: []core.InstanceView{}, Unreachable: all.Unreachable}
	for _, v := range all.Items {
		if core.IsSandboxClass(v.Class) && v.Tenant == httpapi.HeaderTenant(r) && (namespace == "" || namespace == v.Namespace) {
			page.Items = append(page.Items, v)
		}
	}
	page.Total = len(page.Items)
	return page, err
}

func (h Handler) list(r *http.Request, _ *yr.Client) (any, error) { return h.sandboxes(r) }

// find takes an ID, or a name that only one sandbox has.
func (h Handler) find(r *http.Request) (none core.InstanceView, _ error) {
	id := r.PathValue("id")
	page, err := h.sandboxes(r)
	var found []core.InstanceView
	for _, v := range page.Items {
		if v.ID.String() == id || v.Name == id || v.Name == sandboxes.NewID("", id, "") {
			found = append(found, v)
		}
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return none, invalid("%d namespaces have one called %.80q; use its ID, which `yrcli sandbox list` shows", len(found), id)
	case err != nil:
		return none, err
	case len(page.Unreachable) > 0:
		return none, core.E("sandbox", core.Communication, "%.80q was not found, and node %s did not answer; try again", id, page.Unreachable[0].Node)
	}
	return none, core.E("sandbox", core.InstanceNotFound, "tenant %s has no sandbox %.80q; `yrcli sandbox list` shows which it has", httpapi.HeaderTenant(r), id)
}

func (h Handler) delete(r *http.Request, client *yr.Client) (any, error) {
	if id := r.PathValue("id"); sandboxes.IsID(id) {
		if err := h.service(r, client).Delete(r.Context(), id); err != nil {
			return nil, err
		}
		return enveloped(httpapi.SandboxCreated{SandboxID: id, InstanceID: id, Status: "deleted"})
	}
	v, err := h.find(r)
	if err != nil {
		return nil, err
	}
	if v.Class == core.SandboxClass {
		err = h.service(r, client).Delete(r.Context(), v.Name)
	} else {
		err = client.Terminate(r.Context(), v.ID.String())
	}
	if err != nil {
		return nil, err
	}
	return enveloped(httpapi.SandboxCreated{SandboxID: v.ID.String(), InstanceID: v.ID.String(), Status: "deleted"})
}

func call[T any](ctx context.Context, box *yr.Instance, method string, args ...any) (T, error) {
	ref := box.Call(ctx, method, args...)
	defer ref.Release()
	return yr.Get[T](ctx, ref)
}
