// Package sandboxes creates, reaches and snapshots sandboxes in containers.
//
// A sandbox is a detached instance whose name is the sandbox's ID, and whose worker is the package guest. So placement,
// quotas, idle timeouts, lists and crash recovery are those of instances.
package sandboxes

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/sandboxes/guest"
)

const (
	module, class = core.SandboxModule, core.SandboxClassName
	namespace     = "default"
	maxCalls      = 1000 // at once; a connection takes up to two
)

var (
	idPattern = regexp.MustCompile(`^sb-[a-z0-9-]*[0-9a-f]{16}$`)
	notInID   = regexp.MustCompile(`[^a-z0-9]+`)
)

// IsID reports whether a text has the form of a sandbox's ID.
func IsID(text string) bool { return idPattern.MatchString(text) }

// NewID derives an ID from a name, or without one from the ID of the request, so that a repeated request makes no second sandbox.
func NewID(namespace, name, requestID string) string {
	hash := sha256.Sum256([]byte(cmp.Or(namespace, "default") + "\x00" + cmp.Or(name, requestID, core.NewID().String())))
	return notInID.ReplaceAllString(fmt.Sprintf("sb-%.24s-%.8x", strings.ToLower(name), hash), "-")
}

// Spec describes a sandbox. Its reservation is also its limit, unless it names another.
type Spec struct {
	Image       string            `json:"image"`
	Container   core.Container    `json:"container"`
	CPU         float64           `json:"cpu"`
	Memory      float64           `json:"memory"`
	CPULimit    float64           `json:"cpu_limit"`
	MemoryLimit float64           `json:"mem_limit"`
	Env         map[string]string `json:"env"`
	Ports       []uint16          `json:"ports"`
	Entrypoint  bool              `json:"entrypoint"` // the image's entrypoint is started
	IdleTimeout time.Duration     `json:"idle_timeout"`

	// A snapshot does not keep these.
	Affinities      []yr.Affinity `json:"-"`
	ScheduleTimeout time.Duration `json:"-"`
}

// Service has the sandboxes of one tenant. It holds no state.
type Service struct {
	Client *yr.Client
	Secret string // the same on all nodes
}

// Sandbox is a handle of a running sandbox.
type Sandbox struct {
	ID       string
	Instance *yr.Instance
}

// ticket is the spec that a sandbox keeps for its later snapshots. It is signed, or the sandbox could raise its own limits.
type ticket struct {
	jwt.RegisteredClaims
	Spec Spec `json:"spec"`
}

func (s Service) key(id string) []byte {
	key := sha256.Sum256([]byte("sandbox " + id + " " + s.Secret))
	return key[:]
}

// Find returns a running sandbox.
func (s Service) Find(ctx context.Context, id string) (*Sandbox, error) {
	instance, err := s.Client.InstanceOf(ctx, namespace, id)
	if core.CodeOf(err) == core.InstanceNotFound {
		err = core.E("sandbox", core.InstanceNotFound, "%.80q does not run: it was deleted, paused or idle, or has failed; `yrcli sandbox list` shows those that run", id)
	}
	return &Sandbox{id, instance}, err
}

// Create starts a sandbox, with the files of a snapshot unless that is nil. A running sandbox with this ID is returned instead.
func (s Service) Create(ctx context.Context, id string, spec Spec, from *Snapshot) (*Sandbox, error) {
	signed, err := jwt.NewWithClaims(jwt.SigningMethodHS256, ticket{Spec: spec}).SignedString(s.key(id))
	if err != nil {
		return nil, err
	}
	memory, env := cmp.Or(spec.MemoryLimit, spec.Memory), map[string]string{}
	maps.Copy(env, spec.Env)
	env[guest.TicketVariable], env[guest.MemoryVariable] = signed, fmt.Sprint(memory)
	instance, err := s.Client.ClassIn(core.SandboxLanguage, module, class).With(yr.InvokeOptions{
		Name: id, Namespace: namespace, GetIfExists: true, Detached: true, Concurrency: maxCalls, Unordered: true, Grace: time.Second,
		CPU: spec.CPU, Memory: spec.Memory, EnvVars: env, Affinities: spec.Affinities, IdleTimeout: spec.IdleTimeout, ScheduleTimeout: spec.ScheduleTimeout,
		RuntimeEnv: map[string]any{"image": spec.Image, "container": spec.Container, "cpu_limit": cmp.Or(spec.CPULimit, spec.CPU), "mem_limit": memory},
	}).Create(ctx)
	if err != nil {
		return nil, err
	}
	box := &Sandbox{id, instance}
	found, err := s.Describe(ctx, box)
	switch {
	case err != nil:
		return nil, err
	case found.Ticket != signed:
		return nil, core.E("sandbox", core.InstanceDuplicated, "%s exists with other options; delete it, or choose another name", id)
	case from != nil && !found.Restored:
		err = s.restore(ctx, box, from)
	}
	if err == nil && spec.Entrypoint {
		err = box.Invoke(ctx, "entrypoint.start", nil, &struct{}{})
	}
	if err != nil {
		_ = instance.Terminate(context.WithoutCancel(ctx))
	}
	return box, err
}

// Description is what a sandbox says about itself. Only Spec is verified.
type Description struct {
	Spec                 Spec `json:"-"`
	Ticket, Digest, Node string
	Restored             bool
}

// Describe asks a sandbox about itself.
func (s Service) Describe(ctx context.Context, box *Sandbox) (d Description, err error) {
	if err := box.Invoke(ctx, "describe", nil, &d); err != nil {
		return d, err
	}
	var t ticket
	_, err = jwt.ParseWithClaims(d.Ticket, &t, func(*jwt.Token) (any, error) { return s.key(box.ID), nil }, jwt.WithValidMethods([]string{"HS256"}))
	d.Spec = t.Spec
	return d, core.Wrap("read the options of sandbox "+box.ID, core.ParamInvalid, err)
}

// Delete ends a running or paused sandbox.
func (s Service) Delete(ctx context.Context, id string) error {
	paused := s.deleteSnapshot(ctx, pausedPrefix+id)
	box, err := s.Find(ctx, id)
	if err == nil {
		return box.Instance.Terminate(ctx)
	}
	if paused == nil {
		return nil
	}
	return err
}
