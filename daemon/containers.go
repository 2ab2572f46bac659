package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"yr/agent/launch"
	"yr/agent/launch/container"
	"yr/gateway/httpapi"
	"yr/pkg/images"
	"yr/pkg/yr"
)

// maxLabelBytes is the longest value of a label that masters accept.
const maxLabelBytes = 512

// openContainment adds the machine's cgroups and container runtimes to the launcher's options. They are closed after the launcher.
func (d *Daemon) openContainment(o *launch.Options) error {
	s := &d.plan.Settings
	c := &o.Containers
	o.Limits, *c = s.Limits, launch.Containers{Containers: s.Containers, Dir: filepath.Join(s.DataDir, "containers"), Serve: d.serveContainer}
	c.OwnNewDir = d.edition.ownNewDir
	o.FindContainment(s.DataDir)
	if tree := o.Cgroups; tree != nil {
		d.hasCgroups = true
		dir := filepath.Join(s.DataDir, "images")
		c.Images = images.Open(images.Options{
			Dir: dir, MaxBytes: c.CacheBytes, MaxImageBytes: c.MaxImageBytes, FirstID: container.FirstID, Space: d.space.For(dir),
		})
		d.closers = append(d.closers, closer{"cgroups", func(context.Context) error {
			c.Images.Close()
			return tree.Close()
		}})
	}
	d.images = c.Images
	images.Configure(s.Registries)
	o.Log.Info().Bool("cgroups", d.hasCgroups).Strs("runtimes", c.Runtimes).AnErr("missing", c.Unavailable).Msg("support for limits and containers")
	switch {
	case s.Limits.EnforceReservations && !d.hasCgroups:
		return yr.E("values.limits.enforce_reservations", yr.ParamInvalid, "%v; see `yr doctor`, or turn the setting off", c.Unavailable)
	case c.IsolateTenants && c.Unavailable != nil:
		return yr.E("values.containers.isolate_tenants", yr.ParamInvalid, "%v; see `yr doctor`, or turn the setting off", c.Unavailable)
	case c.Unavailable == nil:
		s.Labels[yr.RuntimeLabel] = c.Runtimes
	default:
		reason := c.Unavailable.Error()
		s.Labels[yr.NoRuntimeLabel] = []string{strings.ToValidUTF8(reason[:min(len(reason), maxLabelBytes)], "")}
	}
	return nil
}

// containerCheck returns the check for `yr doctor`, or nil on a node that starts no workers.
func (d *Daemon) containerCheck() func(context.Context) []yr.Finding {
	if d.launcher != nil && d.plan.Settings.Data == nil {
		return func(ctx context.Context) []yr.Finding {
			return append(d.launcher.CheckContainers(ctx), d.protectionFindings()...)
		}
	}
	return nil
}

// serveContainer implements launch.Containers.Serve. A sandbox gets no HTTP API.
func (d *Daemon) serveContainer(dir string, c *launch.Confinement) (stop func(), err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	stop = func() {
		cancel()
		serving.Wait()
	}
	listen := func(name string, open <-chan struct{}, serve func(net.Listener)) error {
		l, err := listenIn(dir, name)
		if err != nil {
			return err
		}
		serving.Go(func() { serveWhenOpen(ctx, l, open, serve) })
		return nil
	}
	err = listen("yr.sock", d.agentOpen, func(l net.Listener) { d.agent.ServeContainer(l, c) })
	if err == nil && !c.Sandbox {
		from := httpapi.Container{Worker: c.Worker, Tenant: c.Tenant, Image: c.PinnedImage(), Options: c.Container}
		isolated := d.plan.Settings.Containers.IsolateTenants
		err = listen("api.sock", d.gatewayOpen, func(l net.Listener) { d.gateway.ServeContainer(ctx, l, from, isolated) })
	}
	return stop, err
}

// listenIn listens on a socket for all users, in a directory whose path may be too long for a socket's address.
func listenIn(dir, name string) (net.Listener, error) {
	handle, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer handle.Close()
	path := fmt.Sprintf("/proc/self/fd/%d/%s", handle.Fd(), name)
	_ = os.Remove(path + ".new")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path + ".new"})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	if err := errors.Join(os.Chmod(path+".new", 0o666), os.Rename(path+".new", path)); err != nil { //nolint:gosec // only one container sees it
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}
