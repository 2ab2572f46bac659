package sandboxes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"time"

	"yr/gateway/httpapi"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/sandboxes"
)

// The life of sandboxes in containers, in the terms of the client openyuanrong-sandbox.

const (
	defaultCPU, defaultMemory = 1000, 2048
	defaultPauseSeconds       = 90_000
	alwaysReservedMB          = 256 // a disk up to this size is allocated in full
	maxHandleBytes            = 64
	requiredAffinity          = 2
)

type object = map[string]any

func (h Handler) service(r *http.Request, client *yr.Client) sandboxes.Service {
	service := h.Sandboxes.For(httpapi.HeaderTenant(r), client)
	if caller, ok := httpapi.CallerContainer(r.Context()); ok {
		return service.CalledFrom(caller.Options)
	}
	return service
}

// refuseUnsupported names an option that no sandbox has.
func refuseUnsupported(w *httpapi.SandboxSpec) error {
	rootfs := cmp.Or(w.Rootfs, &httpapi.SandboxRootfs{})
	asked := map[string]bool{
		"mounts": len(w.Mounts) > 0, "xpu": w.XPU != "", "failover": w.Failover, "dataPlane": len(w.DataPlane) > 0, "extra_config": len(w.ExtraConfig) > 0,
		"rootfs.type " + rootfs.Type: rootfs.Type != "" && rootfs.Type != "image",
	}
	for key, value := range w.Network {
		_, isBool := value.(bool)
		asked["network."+key] = key != "schemaVersion" && (key != "blockNetwork" || !isBool)
	}
	for name, isAsked := range asked {
		if isAsked {
			return invalid("%.80s is not offered; leave it out, and see docs/sandboxes.md", name)
		}
	}
	return nil
}

// specOf applies a request to the spec of its snapshot, or to an empty one.
func specOf(w *httpapi.SandboxSpec, o *yr.InvokeOptions, s sandboxes.Spec) (sandboxes.Spec, error) {
	rootfs, c := cmp.Or(w.Rootfs, &httpapi.SandboxRootfs{}), &s.Container
	if w.SnapshotID != "" && w.Image+rootfs.ImageURL != "" {
		return s, invalid("a snapshot brings its image; leave the image out")
	}
	s.Image, s.Entrypoint = cmp.Or(w.Image, rootfs.ImageURL, s.Image), w.InheritEntrypoint
	c.Runtime, c.DiskMB = cmp.Or(rootfs.Runtime, c.Runtime), cmp.Or(w.StorageLimitMB, w.StorageMB, c.DiskMB)
	c.ReadOnly, c.BlockNetwork = c.ReadOnly || rootfs.ReadOnly, c.BlockNetwork || w.Network["blockNetwork"] == true
	s.ReserveDisk = s.ReserveDisk || w.StorageMB > 0 || w.StorageLimitMB > 0 && w.StorageLimitMB <= alwaysReservedMB
	c.User = cmp.Or(rootfs.User, c.User)
	c.Mounts = append(c.Mounts, w.HostDirs...)
	s.CPU, s.Memory = cmp.Or(w.CPU, s.CPU, defaultCPU), cmp.Or(w.Memory, s.Memory, defaultMemory)
	s.CPULimit, s.MemoryLimit = cmp.Or(w.CPULimit, s.CPULimit), cmp.Or(w.MemoryLimit, s.MemoryLimit)
	if cmp.Or(s.CPULimit, s.CPU) < s.CPU || cmp.Or(s.MemoryLimit, s.Memory) < s.Memory {
		return s, invalid("a limit is below its reservation; set cpu_limit and mem_limit to 0, or to at least cpu and memory")
	}
	s.Ports, s.IdleTimeout, s.ScheduleTimeout = o.Ports, o.IdleTimeout, cmp.Or(time.Duration(w.ScheduleTimeout)*time.Second, o.ScheduleTimeout)
	s.DefaultTimeout = hasDefaultTimeout(w)
	s.Env = maps.Collect(maps.All(s.Env))
	maps.Copy(s.Env, w.Env)
	for _, a := range w.Affinities {
		rule := yr.Affinity{Required: true}
		for _, op := range a.LabelOps {
			if a.Kind != 0 || a.Affinity != requiredAffinity || op.Type != 0 {
				return s, invalid("of scheduleAffinities, only required values of a node's labels are offered")
			}
			rule.Tests = append(rule.Tests, yr.LabelTest{Key: op.Key, Values: op.Values})
		}
		s.Affinities = append(s.Affinities, rule)
	}
	return s, nil
}

func (h Handler) createContained(ctx context.Context, r *http.Request, client *yr.Client, w *httpapi.SandboxSpec, o *yr.InvokeOptions) (_ any, err error) {
	var from *sandboxes.Snapshot
	if w.SnapshotID != "" {
		if from, err = h.service(r, client).Snapshot(ctx, w.SnapshotID); err != nil {
			return nil, err
		}
	}
	spec, err := specOf(w, o, cmp.Or(from, &sandboxes.Snapshot{}).Spec)
	if err != nil {
		return nil, err
	}
	if caller, ok := httpapi.CallerContainer(ctx); ok {
		child, err := caller.Options.ForChild(&spec.Container)
		if err != nil {
			return nil, err
		}
		spec.Container = *child
	}
	if err := checkHandle(w.Handle); err != nil {
		return nil, err
	}
	id := sandboxes.NewID(w.Namespace, w.Name, r.Header.Get("X-Request-Id"))
	holding, err := h.service(r, client).Create(ctx, id, spec, from, sandboxes.Opener{Handle: w.Handle, WorkDir: w.WorkingDir})
	if err != nil {
		return nil, err
	}
	made := httpapi.SandboxCreated{SandboxID: id, InstanceID: id, Held: holding.Held, Status: "running", URLs: map[int]string{}}
	for _, port := range spec.Ports {
		made.URLs[int(port)] = fmt.Sprintf("/%s/%d/", id, port)
	}
	return enveloped(made)
}

func checkHandle(handle string) error {
	if len(handle) > maxHandleBytes {
		return invalid("the handle has more than %d bytes; choose a shorter one", maxHandleBytes)
	}
	return nil
}

func (h Handler) hold(r *http.Request, client *yr.Client) (any, error) {
	if err := checkHandle(r.PathValue("handle")); err != nil {
		return nil, err
	}
	holding, err := h.service(r, client).Hold(r.Context(), r.PathValue("id"), r.PathValue("handle"))
	return httpapi.SandboxHolding{Held: holding.Held, WorkingDir: holding.WorkDir}, err
}

func (h Handler) release(r *http.Request, client *yr.Client) (any, error) {
	err := h.service(r, client).Release(r.Context(), r.PathValue("id"), r.PathValue("handle"))
	return httpapi.SandboxEnvelope{Code: http.StatusOK}, err
}

func (h Handler) pause(r *http.Request, client *yr.Client) (any, error) {
	var body struct{ TTLSeconds uint32 }
	if err := readBody(r, &body); err != nil {
		return nil, err
	}
	id := r.PathValue("id")
	n, err := h.service(r, client).Pause(r.Context(), id, time.Duration(cmp.Or(body.TTLSeconds, defaultPauseSeconds))*time.Second)
	if err != nil {
		return nil, err
	}
	return enveloped(object{
		"sandboxId": id, "state": "paused", "size": n.Size, "addedBytes": n.Added, "warning": n.Warning,
		"expiresAt": n.Expires.Unix(), "snapshotId": cmp.Or(r.Header.Get("X-YR-Request-ID"), n.ID),
	})
}

func (h Handler) resume(r *http.Request, client *yr.Client) (any, error) {
	resume := h.service(r, client).Resume
	if fromLastPause, err := httpapi.Flag(r.URL.Query(), "fromLastPause"); err != nil {
		return nil, err
	} else if fromLastPause {
		resume = h.service(r, client).ResumeFromLastPause
	}
	box, err := resume(r.Context(), r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	d, err := h.service(r, client).Describe(r.Context(), box)
	if err != nil {
		return nil, err
	}
	return enveloped(object{"sandboxId": box.ID, "state": "running", "routeAddress": r.Host, "functionProxyId": d.Node, "nodeId": d.Node})
}

// invoke is the client's fallback after a 404 of the direct route.
func (h Handler) invoke(r *http.Request, client *yr.Client) (any, error) {
	box, err := h.service(r, client).Find(r.Context(), r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	result, err := box.InvokeRaw(r.Context(), r.Body)
	if err != nil {
		return nil, err
	}
	return enveloped(json.RawMessage(result))
}

func notOffered(what string) func(*http.Request, *yr.Client) (any, error) {
	return func(*http.Request, *yr.Client) (any, error) {
		return nil, core.E("sandbox", core.ParamInvalid, "%s is not offered; take a snapshot, and create a new sandbox from it", what)
	}
}

func snapshotView(n *sandboxes.Snapshot) object {
	names := []string{}
	if n.Name != "" {
		names = append(names, n.Name)
	}
	return object{"snapshotId": n.ID, "names": names, "size": n.Size, "warning": n.Warning}
}

func envelopedSnapshot(n *sandboxes.Snapshot, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return enveloped(snapshotView(n))
}

func (h Handler) takeSnapshot(r *http.Request, client *yr.Client) (any, error) {
	var body struct{ Name string }
	if err := readBody(r, &body); err != nil {
		return nil, err
	}
	return envelopedSnapshot(h.service(r, client).TakeSnapshot(r.Context(), r.PathValue("id"), body.Name))
}

func (h Handler) getSnapshot(r *http.Request, client *yr.Client) (any, error) {
	return envelopedSnapshot(h.service(r, client).Snapshot(r.Context(), r.PathValue("id")))
}

func (h Handler) deleteSnapshot(r *http.Request, client *yr.Client) (any, error) {
	return httpapi.SandboxEnvelope{Code: http.StatusOK}, h.service(r, client).DeleteSnapshot(r.Context(), r.PathValue("id"))
}

func (h Handler) listSnapshots(r *http.Request, client *yr.Client) (any, error) {
	query := r.URL.Query()
	size, err := httpapi.Number(query, "pageSize", httpapi.DefaultLimit, 1, httpapi.MaxLimit)
	if err != nil {
		return nil, err
	}
	hasTheName := func(n *sandboxes.Snapshot) bool { return !query.Has("name") || n.Name == query.Get("name") }
	found, err := h.service(r, client).Snapshots(r.Context(), query.Get("pageToken"), size+1, hasTheName)
	if err != nil {
		return nil, err
	}
	items, next := []object{}, ""
	if len(found) > size {
		found, next = found[:size], found[size].ID
	}
	for _, n := range found {
		items = append(items, snapshotView(n))
	}
	return enveloped(object{"items": items, "nextPageToken": next})
}
