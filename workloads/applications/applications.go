// Package applications releases a project's services, tasks, schedules and actors together, and keeps the history and the
// secrets of each application. Any node can make a release. See DESIGN.md.
package applications

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/edition"
	"yr/pkg/functions"
	"yr/pkg/orphans"
	"yr/pkg/packages"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/ownership"
	"yr/workloads/parts"
	"yr/workloads/pool"
	"yr/workloads/tasks"
	"yr/workloads/triggers"
)

// Limits of one application.
const (
	MaxServices  = 50
	KeptReleases = 20
	// MaxVariableBytes limits the variables of a service, as JSON.
	MaxVariableBytes = 96 << 10
	// maxAllVariableBytes limits their sum, because one transaction stores all services.
	maxAllVariableBytes = 512 << 10
)

const (
	recordsTimeout = 30 * time.Second
	partsTimeout   = time.Minute // of switching tasks and actors, which may have to wait for an election
	lockInterval   = 50 * time.Millisecond
	retryInterval  = time.Second
)

// ID is an appspec.ID with the methods that only a node needs.
type ID appspec.ID

// Check validates both names. The methods of Applications expect a valid ID.
func (id ID) Check() error { return appspec.ID(id).Check() }

func (id ID) errorf(code yr.Code, format string, args ...any) error {
	return yr.E("application "+id.Name, code, format, args...)
}

// Parts deploys tasks, schedules and actors. gateway/parts implements it. Activate and Remove are idempotent.
type Parts interface {
	Load(context.Context, parts.Source) (parts.Description, error)
	Activate(context.Context, parts.Source, parts.Description) error
	Count(ctx context.Context, tenant yr.Tenant, application string) (parts.Stored, error)
	Remaining(ctx context.Context, tenant yr.Tenant, application string) (tasks.Remaining, error)
	Remove(ctx context.Context, tenant yr.Tenant, application string) error
}

// Services loads and starts services that are not registered yet. workloads/services implements it.
type Services interface {
	FrontPages
	Inspect(context.Context, *yr.Function) error
	Check(context.Context, *yr.Function) (warning string, _ error)
	Hold(context.Context, *yr.Function) (release func())
	IsRunning(context.Context, *yr.Function) bool
	Serve(*yr.Function)
	Discard(context.Context, *yr.Function)
}

// Options configure Applications.
type Options struct {
	Member   *ownership.Member
	Registry *functions.Registry
	Services Services
	Parts    Parts
	Triggers *triggers.Triggers
	Workers  *pool.Workers   // run commands
	Packages *packages.Store // stores the results of builds
	Folders  *Folders        // nil if workers have no files
	Log      zerolog.Logger

	// ChangedFiles returns the files of a release that the application has changed on this node. It may be nil.
	ChangedFiles func(tenant yr.Tenant, application string, release int) []string

	ReportOldRule func(edition.Encounter) // is told of the old defaults that releases meet; may be nil

	FrontendURL, PublicURL string // of this node, for the URLs of services
}

// Applications changes and shows the applications of a cluster. It is safe for concurrent use.
type Applications struct {
	opt       Options
	snapshots orphans.Collector
	store     store
	ctx       context.Context // ends with Close
	cancel    context.CancelFunc
	wg        sync.WaitGroup
	closing   sync.Mutex // keeps additions to wg from overlapping with cancel
	locked    sync.Map   // the IDs whose lock a goroutine of this node holds or requests
}

// New returns an Applications that accepts requests.
func New(opt Options) *Applications {
	a := &Applications{opt: opt, store: store{opt.Member.Records}}
	a.snapshots = orphans.Collector{Records: a.store.records, Prefix: snapshotsPrefix}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	a.keepNode()
	return a
}

// Open starts the recovery of interrupted changes, if this node is a master.
func (a *Applications) Open(context.Context) error {
	if a.opt.Member.Master {
		a.wg.Go(a.recoverLoop)
	}
	return nil
}

// Close interrupts the changes that this node is making. A master recovers them.
func (a *Applications) Close(ctx context.Context) error {
	a.closing.Lock()
	a.cancel()
	a.closing.Unlock()
	ownership.Wait(ctx, &a.wg)
	return nil
}

// change is the work on one application while its lock is held.
type change struct {
	*Applications
	id   ID
	lock ownership.Owner
	term context.Context // ends with the lock; unlike a request's context, it outlasts a client that leaves
}

// withLock waits for an application's lock, recovers an interrupted change, and calls run.
func (a *Applications) withLock(ctx context.Context, id ID, run func(context.Context, *change) error) error {
	ctx, cancel := context.WithTimeout(ctx, appspec.ChangeTimeout)
	defer cancel()
	for {
		if held, err := a.tryLock(ctx, id, run); held || err != nil {
			return err
		}
		if !retry.Sleep(ctx, lockInterval) {
			return id.errorf(yr.AlreadyRunning, "another release or removal is still in progress; try again later")
		}
	}
}

// tryLock is like withLock, but returns at once if the lock is taken.
func (a *Applications) tryLock(ctx context.Context, id ID, run func(context.Context, *change) error) (held bool, failure error) {
	if _, taken := a.locked.LoadOrStore(id, true); taken {
		return false, nil
	}
	life, giveUp := context.WithCancel(a.ctx)
	defer giveUp()
	claiming := time.AfterFunc(recordsTimeout, giveUp)
	defer claiming.Stop()
	err := a.opt.Member.Hold(life, ownership.Key{Name: id.key(locksPrefix)}, func(term context.Context, lock ownership.Owner) {
		claiming.Stop()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(term, cancel)()
		c := &change{Applications: a, id: id, lock: lock, term: term}
		held, failure = true, c.recover()
		if failure == nil {
			failure = run(ctx, c)
		}
		if failure != nil && term.Err() != nil {
			failure = id.interrupted()
		}
	})
	if err != nil && !errors.Is(err, ownership.ErrHandedOver) {
		a.abandonLock(id)
		return false, id.errorf(yr.Communication, "the masters did not grant its lock: %v; see `yr health`", err)
	}
	a.locked.Delete(id)
	if err != nil {
		return false, id.errorf(yr.Communication, "%v; ask another node", err)
	}
	return held, failure
}

// abandonLock frees, in the background, a lock that may have been granted although the request for it failed.
func (a *Applications) abandonLock(id ID) {
	a.closing.Lock()
	defer a.closing.Unlock()
	if a.ctx.Err() != nil { // the lock ends with the node's lease
		return
	}
	a.wg.Go(func() {
		defer a.locked.Delete(id)
		for retry.Sleep(a.ctx, retryInterval) {
			if a.opt.Member.Hold(a.ctx, ownership.Key{Name: id.key(locksPrefix)}, func(context.Context, ownership.Owner) {}) == nil {
				return
			}
		}
	})
}

func (id ID) interrupted() error {
	return id.errorf(yr.Communication, "the node stopped, was drained or lost the masters during the change; "+
		"`yr apps show %s` says which release runs", id.Name)
}
