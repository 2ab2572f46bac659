package sandboxes

// Sandboxes of 0.2.0. A running one is only an instance, and a paused one only a snapshot that its guest has written.
// They get a record when an upgraded node resumes them. A node of 0.4.0 may still start one, if it takes a node that
// is starting for one of 0.2.0.

import (
	"context"
	"crypto/sha256"
	"io"
	"net/http"
	"time"

	"github.com/golang-jwt/jwt/v5"

	core "yr/pkg/yr"
	"yr/sdk/go/records"
)

// ticket is the spec that a guest keeps for nodes of 0.2.0. It is signed, or the sandbox could raise its own limits.
type ticket struct {
	jwt.RegisteredClaims
	Spec Spec `json:"spec"`
}

func (s Service) key(id string) []byte {
	key := sha256.Sum256([]byte("sandbox " + id + " " + s.all.opt.Secret))
	return key[:]
}

func (s Service) sign(r *record) string {
	spec := r.Spec
	spec.ReserveDisk = false                                                                             // 0.2.0 compares tickets
	signed, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, ticket{Spec: spec}).SignedString(s.key(r.ID)) // the key is valid
	return signed
}

// Description describes a running sandbox. Without a record, only Spec is verified.
type Description struct {
	Spec                 Spec `json:"-"`
	Ticket, Digest, Node string
	Kept                 bool // the guest has a kept disk
}

// Describe returns the options and the node of a sandbox.
func (s Service) Describe(ctx context.Context, box *Sandbox) (d Description, err error) {
	if r := box.record; r != nil {
		return Description{Spec: r.Spec, Digest: r.Digest, Node: string(r.Node), Kept: true}, nil
	}
	if err := box.Invoke(ctx, "describe", nil, &d); err != nil {
		return d, err
	}
	var t ticket
	_, err = jwt.ParseWithClaims(d.Ticket, &t, func(*jwt.Token) (any, error) { return s.key(box.ID), nil }, jwt.WithValidMethods([]string{"HS256"}))
	d.Spec = t.Spec
	return d, core.Wrap("read the options of sandbox "+box.ID, core.ParamInvalid, err)
}

// openUnrecorded opens a sandbox of 0.2.0, or else creates the one that was asked for.
func (o *opening) openUnrecorded(ctx context.Context) (*Sandbox, error) {
	box, err := o.FindRunning(ctx, o.id)
	if err == nil {
		switch d, err := o.Describe(ctx, box); {
		case err != nil, d.Kept: // another request is creating or deleting it
			return nil, errChanged
		case o.asked != nil && !(&record{Spec: d.Spec}).sameOptions(o.asked.Spec):
			return nil, errOtherOptions(o.id)
		}
		return box, nil
	} else if core.CodeOf(err) != core.InstanceNotFound {
		return nil, err
	}
	paused, err := o.load(ctx, pausedPrefix+o.id)
	switch absent := core.CodeOf(err) == core.ObjectNotFound; {
	case absent && o.asked == nil:
		return nil, notFound(o.id)
	case absent:
		return o.create(ctx, o.asked)
	case err != nil:
		return nil, err
	}
	r := &record{Tenant: o.tenant, ID: o.id, Spec: paused.Spec, Copy: paused, Expires: paused.Expires}
	if o.asked != nil && !r.sameOptions(o.asked.Spec) {
		return nil, errOtherOptions(o.id)
	}
	if err := o.confineLegacy(r); err != nil {
		return nil, err
	}
	if box, err = o.create(ctx, r); err != nil {
		return nil, err
	}
	return box, o.deleteKeys(ctx, append(paused.chunks(), pausedPrefix+o.id))
}

// CalledFrom returns the service for the requests of a contained worker.
func (s Service) CalledFrom(caller core.Container) Service {
	s.caller = &caller
	return s
}

// confineLegacy keeps a contained worker within its runtime and network. It may have written the paused sandbox itself.
func (s Service) confineLegacy(r *record) error {
	if s.caller == nil {
		return nil
	}
	child, err := s.caller.ForChild(&r.Spec.Container)
	if err == nil {
		r.Spec.Container = *child
	}
	return err
}

// restoreLegacy does nothing unless n is a snapshot of 0.2.0.
func (s Service) restoreLegacy(ctx context.Context, box *Sandbox, n *Snapshot) error {
	if n == nil || n.Format != 0 {
		return nil
	}
	layer, pipe := io.Pipe()
	defer layer.Close()
	go func() { _ = pipe.CloseWithError(s.readChunks(ctx, n, pipe)) }()
	body, err := box.request(ctx, http.MethodPost, "/changes", layer)
	if err != nil {
		return err
	}
	return body.Close()
}

func (s Service) storeLegacy(ctx context.Context, box *Sandbox, key string, n *Snapshot, options ...records.WriteOption) error {
	d, err := s.Describe(ctx, box)
	if err != nil {
		return err
	}
	n.Spec = (&record{Spec: d.Spec, Digest: d.Digest}).pinnedSpec()
	layer, err := box.request(ctx, http.MethodGet, "/changes", nil)
	if err != nil {
		return err
	}
	defer layer.Close()
	if err := s.storeChunks(ctx, layer, n, options); err != nil {
		s.discard(ctx, n)
		return err
	}
	return s.put(ctx, key, n, options...)
}

func (s Service) pauseLegacy(ctx context.Context, id string, ttl time.Duration) (*Snapshot, error) {
	box, err := s.FindRunning(ctx, id)
	if core.CodeOf(err) == core.InstanceNotFound {
		return s.load(ctx, pausedPrefix+id)
	} else if err != nil {
		return nil, err
	}
	n := newSnapshot()
	n.Expires = time.Now().Add(ttl)
	if err := s.storeLegacy(ctx, box, pausedPrefix+id, n, records.TTL(ttl)); err != nil {
		return nil, err
	}
	return n, box.instance.Terminate(ctx)
}

func (s Service) deleteLegacy(ctx context.Context, id string) error {
	paused := s.deleteSnapshot(ctx, pausedPrefix+id)
	box, err := s.FindRunning(ctx, id)
	if err == nil {
		return box.instance.Terminate(ctx)
	}
	if paused == nil {
		return nil
	}
	return err
}
