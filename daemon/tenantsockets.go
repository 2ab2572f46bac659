package daemon

// Each tenant's plain workers connect to sockets of their own, so the socket says who asks. The parent keeps these
// sockets over a crash of the daemon, as it keeps the node's.

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"

	"yr/pkg/edition"
	"yr/pkg/yr"
)

// tenantSockets opens a tenant's sockets with its first worker.
type tenantSockets struct {
	d       *Daemon
	serving sync.WaitGroup

	mu    sync.Mutex
	stops map[yr.Tenant]context.CancelFunc // nil once closed
}

// Open serves the sockets of the workers that have survived a crash.
func (t *tenantSockets) Open(context.Context) error {
	t.stops = map[yr.Tenant]context.CancelFunc{}
	files, _ := os.ReadDir(t.namesDir()) // most nodes have none
	for _, file := range files {
		tenant, err := os.ReadFile(filepath.Join(t.namesDir(), file.Name()))
		if err == nil && len(tenant) > 0 {
			err = t.ensure(yr.Tenant(tenant))
		}
		if err != nil {
			return yr.Wrap("open a tenant's sockets", yr.Internal, err)
		}
	}
	return nil
}

// Close closes all sockets.
func (t *tenantSockets) Close(context.Context) error {
	t.mu.Lock()
	for _, stop := range t.stops {
		stop()
	}
	t.stops = nil
	t.mu.Unlock()
	t.serving.Wait()
	return nil
}

// namesDir has a file with the name of each tenant that has sockets.
func (t *tenantSockets) namesDir() string { return filepath.Join(t.d.plan.Dir.Run(), "tenant-sockets") }

// socketOf implements launch.Options.SocketOf.
func (t *tenantSockets) socketOf(tenant yr.Tenant) (string, error) {
	setting := t.d.plan.Settings.Protection.Method
	isProtected := setting != "" && setting != "none" // such a worker cannot reach the node's socket, in any edition
	if tenant == "" || tenant == yr.DefaultTenant || !isProtected && !t.d.edition.applies(edition.TenantIdentity)() {
		return "", nil
	}
	err := yr.Wrap("open the sockets of tenant "+string(tenant), yr.Internal, t.ensure(tenant))
	return filepath.Join(t.d.plan.Dir.TenantSocketDir(tenant), "yr.sock"), err
}

func (t *tenantSockets) ensure(tenant yr.Tenant) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stops == nil || t.stops[tenant] != nil {
		return nil
	}
	d := t.d
	dir := d.plan.Dir.TenantSocketDir(tenant)
	if err := errors.Join(d.plan.Dir.MakeTenantSocketDir(tenant), os.MkdirAll(t.namesDir(), 0o700)); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(t.namesDir(), filepath.Base(dir)), []byte(tenant), 0o600); err != nil { //nolint:gosec // a hash
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	listen := func(name string, open <-chan struct{}, serve func(net.Listener)) error {
		l, err := d.binder.keptUnix(keptSocketName(dir, name), filepath.Join(dir, name))
		if err == nil {
			t.serving.Go(func() { serveWhenOpen(ctx, l, open, serve) })
			err = os.Chmod(filepath.Join(dir, name), 0o666) //nolint:gosec // see MakeTenantSocketDir
		}
		return err
	}
	err := errors.Join(
		listen("yr.sock", d.agentOpen, func(l net.Listener) { d.agent.ServeTenant(l, tenant) }),
		listen("api.sock", d.gatewayOpen, func(l net.Listener) { d.gateway.ServeTenant(ctx, l, tenant) }),
	)
	if err != nil {
		stop()
		return err
	}
	t.stops[tenant] = stop
	return nil
}

// remove closes and deletes the sockets of a tenant that has no workers.
func (t *tenantSockets) remove(tenant yr.Tenant) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	stop, dir := t.stops[tenant], t.d.plan.Dir.TenantSocketDir(tenant)
	if stop == nil {
		return nil
	}
	stop()
	delete(t.stops, tenant)
	t.d.drop(keptSocketName(dir, "yr.sock"))
	t.d.drop(keptSocketName(dir, "api.sock"))
	return errors.Join(os.Remove(filepath.Join(t.namesDir(), filepath.Base(dir))), os.RemoveAll(dir))
}

// keptSocketName is the name under which the parent keeps a socket.
func keptSocketName(dir, name string) string { return "tenant-" + filepath.Base(dir) + "-" + name }

// serveWhenOpen serves a listener once its server is open, and closes it when ctx ends.
func serveWhenOpen(ctx context.Context, l net.Listener, open <-chan struct{}, serve func(net.Listener)) {
	context.AfterFunc(ctx, func() { _ = l.Close() })
	select {
	case <-open:
		serve(l)
	case <-ctx.Done():
	}
}
