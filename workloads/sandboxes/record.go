package sandboxes

// The stored record of a sandbox. Every change is conditional on the revision that was read.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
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
	// Earlier is the last Copy, from the next start until another copy replaces it. Disk has newer files.
	Earlier *Snapshot `json:"earlier,omitempty"`
	// Cluster is the last cluster that had Disk. It is another cluster in a record from a backup.
	Cluster core.ClusterID `json:"cluster,omitempty"`

	Handles []string `json:"handles,omitempty"` // see handles.go
	WorkDir string   `json:"workdir,omitempty"` // see Opener

	revision durable.Revision // 0: not stored yet
	stored   []byte           // the value at that revision
}

func ownerName(tenant core.Tenant, id string) string { return string(tenant) + "/" + id }

func splitOwner(owner string) (_ core.Tenant, id string) {
	cut := strings.LastIndexByte(owner, '/')
	return core.Tenant(owner[:max(cut, 0)]), owner[cut+1:]
}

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

// adopt takes those options of a request that can change at a resume.
func (s *Spec) adopt(asked *Spec) {
	s.CPU, s.CPULimit, s.Memory, s.MemoryLimit = asked.CPU, asked.CPULimit, asked.Memory, asked.MemoryLimit
	s.Env = asked.Env
}

// isOverdue is true for a record that outlives its expiry, because TTLs stand still while the cluster is down.
// Writing it unchanged would delete it.
func (r *record) isOverdue(now time.Time) bool {
	return r.State != Running && !r.Expires.IsZero() && r.Expires.Before(now)
}

// renewIfOverdue lets the retention of such a record begin again.
func (r *record) renewIfOverdue(now time.Time) {
	if r.isOverdue(now) {
		r.Expires = now.Add(r.Expires.Sub(r.Since))
	}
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
	if v.State == Paused && r.Copy == nil {
		v.Reason += "; only its node has its latest files"
	} else if r.Copy != nil && r.Copy.Warning != "" {
		v.Reason += "; " + r.Copy.Warning
	}
	if r.State != Running && !r.Expires.IsZero() {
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

// applier is the records, or a chunks.Writer.
type applier interface {
	Apply(context.Context, durable.Txn) (durable.Result, error)
}

func (s Service) write(ctx context.Context, r *record) error {
	return s.writeThrough(ctx, s.all.opt.Records, r)
}

// writeThrough stores a change of anything but the handles. Those come and go during an operation, without failing it.
func (s Service) writeThrough(ctx context.Context, records applier, r *record) error {
	for {
		if err := s.replace(ctx, records, r); !errors.Is(err, errChanged) {
			return err
		}
		current, err := s.read(ctx, r.ID)
		if err != nil {
			return err
		}
		var before record
		if current == nil || json.Unmarshal(r.stored, &before) != nil {
			return errChanged
		}
		before.Handles, before.revision, before.stored = current.Handles, current.revision, current.stored
		if !reflect.DeepEqual(&before, current) {
			return errChanged
		}
		r.Handles, r.revision, r.stored = current.Handles, current.revision, current.stored
	}
}

// replace fails with errChanged after any concurrent change.
func (s Service) replace(ctx context.Context, records applier, r *record) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	w := durable.Write{Value: text}
	if r.State != Running && !r.Expires.IsZero() {
		w.TTL = ttlUntil(r.Expires)
	}
	return s.apply(ctx, records, r, w)
}

func (s Service) apply(ctx context.Context, records applier, r *record, w durable.Write) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	w.Key = recordPrefix + ownerName(r.Tenant, r.ID)
	result, err := records.Apply(ctx, durable.Txn{
		If: []durable.Condition{{Key: w.Key, Revision: r.revision}}, Do: []durable.Write{w},
	})
	if err == nil && !result.OK {
		current := result.Current[0]
		if r.stored == nil || !slices.Equal(current.Value, r.stored) {
			return errChanged
		}
		r.revision = current.Revision // a master has only encrypted the record
		return s.apply(ctx, records, r, w)
	}
	r.revision, r.stored = result.Revision, w.Value
	return err
}

// Recorded lists the sandboxes as their records describe them. A tenant, and then also an ID, narrow the list.
// s may be nil.
func (s *Sandboxes) Recorded(ctx context.Context, tenant core.Tenant, id string) (views []core.InstanceView, _ error) {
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
		views = append(views, v)
	}
	return views, nil
}

func findNode(nodes []core.NodeView, id core.Node) (_ core.NodeView, up bool) {
	for _, n := range nodes {
		if n.ID == id {
			return n, n.State.IsReachable()
		}
	}
	return core.NodeView{}, false
}
