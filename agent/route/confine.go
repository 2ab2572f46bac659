package route

import (
	"bytes"
	"cmp"
	"crypto/subtle"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"yr/agent/launch"
	"yr/pkg/access"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// The checks of sessions that are bound to a tenant. Those of their IDs are in foreign.go.

// signatureField is the number of WorkerAssignment.signature.
const signatureField = 120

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
	if p.Confinement != nil {
		h.Interpreter = "" // it would become that of the job's plain workers
	}
	if r.opt.IsolateTenants {
		h.Worker.Running = slices.DeleteFunc(h.Worker.Running, func(id []byte) bool {
			return len(id) >= yr.IDLen && r.checkPatiently(access.Question{ID: yr.ID(id), Tenant: p.Tenant}) != nil
		})
	}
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

// confineOptions keeps an untrusted session from using another tenant's function, from bypassing fair shares, and from
// starting workers outside of its own kind of container.
func (s *Session) confineOptions(o *wirepb.Options) error {
	if s.tenant == "" {
		return nil
	}
	if o.GetAccount() != "" || o.GetPriority() > 0 {
		return errConfined("code in a container or of a tenant cannot choose an account or an instance priority; leave them out")
	}
	if err := (access.Caller{Tenant: s.tenant}).MayRun(o.GetFunction()); err != nil || s.confinement == nil {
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
