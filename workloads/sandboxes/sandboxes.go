// Package sandboxes creates, reaches, pauses and snapshots sandboxes in containers.
//
// A sandbox is a record, a disk on one node, and at times an instance whose worker is the package guest. DESIGN.md
// explains how they stay consistent.
package sandboxes

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/internal/rpc"
	"yr/workloads/ownership"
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
	ReserveDisk bool              `json:"reserve_disk,omitempty"` // the whole disk is allocated at once

	// These apply to the first start only.
	Affinities      []yr.Affinity `json:"-"`
	ScheduleTimeout time.Duration `json:"-"`
	DefaultTimeout  bool          `json:"-"` // the user gave none, so ScheduleTimeout does not run while a machine is starting
}

// Agent is the local node.
type Agent interface {
	Where(context.Context, core.Tenant, *wirepb.Options) (core.Placement, error)
	Offer(instance core.ID, wanted func())
	SetShortage(key any, tenant core.Tenant, o *wirepb.Options, lacking func() int, ttl time.Duration)
	LendCPU(instance core.ID, lend bool)
	AwaitRecovery(context.Context) error
	Instances() []core.InstanceView
}

// Disks are the local node's disks of sandboxes. The methods are those of agent/launch/layer.Store.
type Disks interface {
	Create(owner string, sizeMB int64, reserve bool) (name string, err error)
	List() map[string]string
	Image(name string) string
	Sync(name string) error
	Export(ctx context.Context, name string, consume func(io.Reader) error) error
	Import(ctx context.Context, name string, produce func(io.Writer) error) error
	Remove(name string) error
	Claim(name string, cluster core.ClusterID) error
	SetAside(name string, cluster core.ClusterID) (dir string, err error)
}

// Options configure Sandboxes.
type Options struct {
	ownership.Options
	Cluster   core.ClusterID
	Agent     Agent
	Disks     Disks
	Network   ownership.Network
	Client    func(context.Context, core.Tenant) (*yr.Client, error) // the tenant's shared client
	Draining  func() bool
	Retention time.Duration // of the files of a sandbox whose idle timeout has passed; 0: no limit
	Secret    string        // the same on all nodes
	Log       zerolog.Logger

	Images        Images
	MaxImageBytes int64 // of an image that is stored with copies and snapshots
	StoreIdle     bool  // an idle pause stores a copy
}

// Sandboxes serves requests for all sandboxes of the cluster, and runs those whose disks are on this node.
type Sandboxes struct {
	opt      Options
	peers    *rpc.Endpoint[[]byte, []byte]
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup
	stopping atomic.Bool // the node is shutting down

	idleCopy      chan struct{} // full while the copy of an idle pause is stored
	refusedImages sync.Map      // when the records last had no room for an image, by the name of its set

	mu         sync.Mutex
	local      map[string]*slot // by TENANT/ID
	drainBegan time.Time        // zero outside a drain
}

// New returns closed Sandboxes.
func New(o Options) *Sandboxes {
	s := &Sandboxes{opt: o, local: map[string]*slot{}, idleCopy: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.peers = rpc.New(o.Network, s.handleEncoded)
	for name, owner := range o.Disks.List() {
		s.slotOf(owner).disks[name] = true
	}
	return s
}

// Open starts serving other nodes, and takes over the sandboxes of the previous daemon.
func (s *Sandboxes) Open(context.Context) error {
	s.running.Go(s.peers.Serve)
	s.running.Go(s.maintain)
	if s.opt.Master {
		s.running.Go(s.collectRegularly)
	}
	return nil
}

// Close stops this node's sandboxes, and keeps their files.
func (s *Sandboxes) Close(ctx context.Context) error {
	s.stopping.Store(true)
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	context.AfterFunc(ctx, s.cancel)
	var stopped sync.WaitGroup
	for _, owner := range s.owners() {
		stopped.Go(func() { s.stopForShutdown(ctx, owner) })
	}
	stopped.Wait()
	s.cancel()
	s.peers.Close()
	s.running.Wait()
	return nil
}

// Service has the sandboxes of one tenant.
type Service struct {
	all    *Sandboxes
	tenant core.Tenant
	client *yr.Client
	caller *core.Container // of the contained worker that asks; may be nil
}

// For returns the service of a tenant, whose client the caller provides.
func (s *Sandboxes) For(tenant core.Tenant, client *yr.Client) Service {
	return Service{all: s, tenant: tenant, client: client}
}
