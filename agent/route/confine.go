package route

import (
	"bytes"
	"cmp"
	"crypto/subtle"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"yr/agent/launch"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// The checks of sessions that the node does not trust: those from containers, and on a node that isolates tenants also
// those with a tenant's token.

// signatureField is the number of WorkerAssignment.signature.
const signatureField = 120

// Prefixes knows the tenant of the session that has made an ID.
type Prefixes interface {
	Record(prefix yr.Prefix, tenant yr.Tenant)
	// Check fails unless the ID is the tenant's. It may ask another node, so the caller must not hold the lock.
	Check(id yr.ID, tenant yr.Tenant) error
	// Trim forgets old prefixes that are not in use, if there are many. The caller must not hold the lock.
	Trim()
}

// PrefixesInUse returns the prefixes of this node's sessions, objects, instances and calls, or nil during recovery.
func (r *Router) PrefixesInUse() map[yr.Prefix]bool {
	defer r.loop.View().Unlock()
	if r.loop.Recovering() {
		return nil
	}
	used := make(map[yr.Prefix]bool)
	for prefix := range r.sessions {
		used[prefix] = true
	}
	r.objects.MarkPrefixes(used)
	r.instances.MarkPrefixes(used)
	r.calls.MarkPrefixes(used)
	return used
}

func errConfined(format string, args ...any) error {
	return yr.E("session", yr.Unauthorized, format, args...)
}

// checkHello verifies what an untrusted HELLO says about earlier sessions.
func (r *Router) checkHello(p *Peer, h *wirepb.Hello) error {
	if p.Tenant == "" {
		return nil
	}
	if h.GetResumeToken() == "" {
		h.Prefix, h.Job, h.Leases = "", "", nil // a chosen prefix or job ID could be that of another tenant on another node
		return nil
	}
	if h.GetRole() != uint32(yr.RoleWorker) {
		return nil
	}
	signed := h.GetWorker().GetAssignment()
	plain := signed[:max(0, len(signed)-len(r.signAssignment(nil, nil)))]
	if subtle.ConstantTimeCompare(signed, r.signAssignment(h.GetWorkerId(), plain)) != 1 {
		return errConfined("the assignment is not the one that this worker was given")
	}
	h.Interpreter = "" // it would become that of the job's plain workers
	h.Worker.Running = slices.DeleteFunc(h.Worker.Running, func(id []byte) bool { return r.checkIDs(p.Tenant, id) != nil })
	return nil
}

// signAssignment appends a signature, because a restarted daemon learns a worker's tenant and options from the worker.
func (r *Router) signAssignment(worker, assignment []byte) []byte {
	signed := protowire.AppendTag(bytes.Clone(assignment), signatureField, protowire.BytesType)
	return protowire.AppendString(signed, r.opt.Sign("assignment "+string(worker)+string(assignment)))
}

// checkSandboxFrames admits only what a worker needs in order to respond to calls.
func checkSandboxFrames(frames []byte) error {
	_, err := wire.While(frames, func(wire.Type) bool { return true }, func(h wire.Header, _ []byte) error {
		if h.Type != wire.ResultType && h.Type != wire.Announced {
			return errConfined("a sandbox may not send frames of type %d", h.Type)
		}
		return nil
	})
	return err
}

// checkFrames fails if a frame uses an object, a call or an instance of another tenant. References are not checked,
// because they give no access.
func (s *Session) checkFrames(frames []frame) (err error) {
	if s.tenant == "" || s.r.opt.Prefixes == nil {
		return nil
	}
	check := func(ids ...[]byte) { err = cmp.Or(err, s.r.checkIDs(s.tenant, ids...)) }
	for i := 0; i < len(frames) && err == nil; i++ {
		f := &frames[i]
		switch {
		case f.call != nil:
			check(f.call.ID[:], f.call.Dependencies())
		case f.Type == wire.Get:
			check(f.body)
		case f.Type == wire.PutType && f.Flags&wire.Announce != 0 && s.r.checkIDs(s.tenant, f.id[:]) != nil:
			f.Type, f.body = wire.Retain, f.id[:] // the value of a key has an ID of the daemon's
		case f.Type == wire.PutType, f.Type == wire.Taken, f.Type == wire.ResultType && (s.worker == nil || f.id != s.worker.Instance):
			check(f.id[:])
		}
		switch m := f.message.(type) {
		case *wirepb.Function:
			check(m.GetCodeObject())
			m.CodeValue = nil
		case *wirepb.Create:
			check(m.GetCodeObject(), m.GetInstanceId(), bytes.Join(m.GetDeps(), nil))
		case *wirepb.Bind:
			check(m.GetInstanceId())
		case *wirepb.Locate:
			check(m.GetIds())
		case *wirepb.Kill:
			check(m.GetInstanceId())
		}
	}
	return err
}

func (r *Router) checkIDs(tenant yr.Tenant, lists ...[]byte) error {
	for _, list := range lists {
		for i, ids := 0, wire.IDs(list); r.opt.Prefixes != nil && i < ids.Len(); i++ {
			if err := r.opt.Prefixes.Check(ids.At(i), tenant); err != nil {
				return err
			}
		}
	}
	return nil
}

// confineOptions keeps an untrusted session from using another tenant's function, from bypassing fair shares, and from
// starting workers outside of its own kind of container.
func (s *Session) confineOptions(o *wirepb.Options) error {
	if s.tenant == "" {
		return nil
	}
	if o.GetAccount() != "" || o.GetPriority() > 0 {
		return errConfined("code in a container or of an isolated tenant cannot choose an account or an instance priority; leave them out")
	}
	if err := CheckFunction(o.GetFunction(), s.tenant); err != nil || s.confinement == nil {
		return err
	}
	env, err := launch.ParseRuntimeEnv(o.GetRuntimeEnv())
	if err != nil {
		return err
	}
	env.Image = cmp.Or(env.Image, s.confinement.PinnedImage())
	env.Container, err = s.confinement.Container.ForChild(env.Container)
	o.RuntimeEnv = env.String()
	return err
}

// CheckFunction fails if a URN names a function of another tenant, whose environment may hold secrets.
func CheckFunction(urn string, tenant yr.Tenant) error {
	if urn == "" {
		return nil
	}
	u, err := yr.ParseURN(urn)
	if err == nil && u.Tenant != tenant && (u.Tenant != yr.DefaultTenant || !strings.HasPrefix(u.Name, "0-defaultservice-")) {
		return errConfined("it is bound to tenant %s, and the function belongs to tenant %s", tenant, u.Tenant)
	}
	return err
}
