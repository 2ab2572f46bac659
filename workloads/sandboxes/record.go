package sandboxes

// The stored record of a sandbox. Every change is conditional on the revision that was read.

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"yr/pkg/durable"
	core "yr/pkg/yr"
)

// recordPrefix is followed by TENANT/ID. A tenant's programs cannot write there.
// pkg/secrets encrypts these records and those of snapshots, and knows their prefixes.
const recordPrefix = "sandboxes/"

// The states of a sandbox. A request resumes it from any of them.
const (
	Running = "running"
	// Standby: the cluster has stopped it, for other work, a drain or a shutdown. Clients count it as running.
	Standby = "standby"
	// Paused: its owner or its idle timeout has stopped it.
	Paused = "paused"
	// Failed: its container has ended unexpectedly.
	Failed = "failed"
	// Unreachable is not stored. Lists show it while the only node with the files is down.
	Unreachable = "unreachable"
)

const reclaimedReason = "nothing ran in it, and other work needed its resources"

var errChanged = core.E("sandbox", core.Communication, "another request has changed it meanwhile; try again")

type record struct {
	Tenant core.Tenant `json:"tenant"`
	ID     string      `json:"id"`
	Spec   Spec        `json:"spec"`   // as it was asked for
	Digest string      `json:"digest"` // of the image

	State    string    `json:"state"`
	Reason   string    `json:"reason,omitempty"`
	Since    time.Time `json:"since"`
	Instance string    `json:"instance"` // of the current or last run
	// Expires is when the sandbox is deleted, unless it runs. Zero means never.
	Expires time.Time `json:"expires,omitzero"`

	Node core.Node `json:"node"`
	Disk string    `json:"disk"`           // its name on Node
	Copy *Snapshot `json:"copy,omitempty"` // has the same files as Disk; never while it runs

	revision durable.Revision // 0: not stored yet
	stored   []byte           // the value at that revision
}

func ownerName(tenant core.Tenant, id string) string { return string(tenant) + "/" + id }

func ttlUntil(t time.Time) time.Duration {
	return min(max(time.Until(t), durable.MinTTL), durable.MaxTTL)
}

func notFound(id string) error {
	return core.E("sandbox", core.InstanceNotFound,
		"%.80q does not exist: it was deleted, or its retention has ended; `yr list sandboxes` shows all", id)
}

// pinnedSpec has the image that the files belong to. A digest alone means the node's default image.
func (r *record) pinnedSpec() Spec {
	spec := r.Spec
	if r.Digest != "" && !strings.Contains(spec.Image, "@") {
		spec.Image += "@" + r.Digest
	}
	return spec
}

// sameOptions reports whether a request to create a sandbox describes this one.
func (r *record) sameOptions(asked Spec) bool {
	own := r.pinnedSpec()
	if !strings.Contains(asked.Image, "@") {
		own.Image, _, _ = strings.Cut(own.Image, "@")
	}
	own.ReserveDisk = asked.ReserveDisk // 0.2.0 did not store it
	a, _ := json.Marshal(own)
	b, _ := json.Marshal(asked)
	return slices.Equal(a, b)
}

// stop records the end of a run. Only a sandbox with an idle timeout expires by itself, and no earlier than promised.
func (r *record) stop(state, reason string, now time.Time, retention time.Duration) {
	r.State, r.Reason, r.Since = state, reason, now
	expires := now.Add(retention)
	if state != Paused {
		expires = expires.Add(r.Spec.IdleTimeout)
	}
	if r.Spec.IdleTimeout == 0 || retention == 0 {
		r.Expires = time.Time{}
	} else if expires.After(r.Expires) {
		r.Expires = expires
	}
}

func (r *record) idleReason() string {
	return fmt.Sprintf("it had no request for %v", r.Spec.IdleTimeout)
}

func (r *record) view(now time.Time) core.InstanceView {
	id, _ := core.ParseID(r.Instance)
	v := core.InstanceView{
		ID: id, Name: r.ID, Namespace: namespace, Class: core.SandboxClass, Tenant: r.Tenant, Node: r.Node, Detached: true,
		State: r.State, Reason: r.Reason, Since: r.Since, Image: r.Spec.Image,
		Resources: map[string]float64{core.CPU: r.Spec.CPU, core.Memory: r.Spec.Memory},
	}
	if r.State == Standby && r.Spec.IdleTimeout > 0 && now.Sub(r.Since) > r.Spec.IdleTimeout {
		v.State, v.Reason = Paused, r.idleReason()
	}
	if !r.Expires.IsZero() {
		v.Reason += "; kept until " + r.Expires.UTC().Format(time.RFC3339)
	}
	return v
}

// read returns nil if there is no record.
func (s Service) read(ctx context.Context, id string) (*record, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	stored, found, err := s.all.opt.Records.Get(ctx, recordPrefix+ownerName(s.tenant, id))
	if err != nil || !found {
		return nil, err
	}
	r := &record{revision: stored.Revision, stored: stored.Value}
	return r, json.Unmarshal(stored.Value, r)
}

func (s Service) write(ctx context.Context, r *record) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	w := durable.Write{Value: text}
	if r.State != Running && !r.Expires.IsZero() {
		w.TTL = ttlUntil(r.Expires)
	}
	return s.apply(ctx, r, w)
}

func (s Service) apply(ctx context.Context, r *record, w durable.Write) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	w.Key = recordPrefix + ownerName(r.Tenant, r.ID)
	result, err := s.all.opt.Records.Apply(ctx, durable.Txn{
		If: []durable.Condition{{Key: w.Key, Revision: r.revision}}, Do: []durable.Write{w},
	})
	if err == nil && !result.OK {
		current := result.Current[0]
		if r.stored == nil || !slices.Equal(current.Value, r.stored) {
			return errChanged
		}
		r.revision = current.Revision // a master has only encrypted the record
		return s.apply(ctx, r, w)
	}
	r.revision, r.stored = result.Revision, w.Value
	return err
}

// Stopped lists the sandboxes that have no running instance. A tenant, and then also an ID, narrow the list.
// s may be nil.
func (s *Sandboxes) Stopped(ctx context.Context, tenant core.Tenant, id string) (views []core.InstanceView, _ error) {
	if s == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	prefix := recordPrefix
	if tenant != "" {
		prefix += ownerName(tenant, id)
	}
	nodes, err := s.opt.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	for stored, err := range durable.All(ctx, s.opt.Records, prefix) {
		var r record
		if err := cmp.Or(err, json.Unmarshal(stored.Value, &r)); err != nil {
			return nil, err
		}
		v := r.view(time.Now())
		if _, up := findNode(nodes, r.Node); !up && r.Copy == nil {
			v.State, v.Reason = Unreachable, "its files are on a node that is down"
		}
		if v.State != Running {
			views = append(views, v)
		}
	}
	return views, nil
}

func findNode(nodes []core.NodeView, id core.Node) (_ core.NodeView, up bool) {
	for _, n := range nodes {
		if n.ID == id {
			return n, n.State != "lost" && n.State != "unreachable"
		}
	}
	return core.NodeView{}, false
}
