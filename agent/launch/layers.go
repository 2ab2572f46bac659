package launch

// The writable layers and the writable mounts of containers.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"yr/agent/launch/container"
	"yr/agent/launch/layer"
	"yr/agent/launch/ownerfs"
	"yr/pkg/disk"
	"yr/pkg/retry"
	"yr/pkg/space"
	"yr/pkg/userns"
	"yr/pkg/yr"
)

const (
	// Layers that the kernel does not bound are measured when the disk's free space has changed by measureAfterBytes,
	// and at least once in measureInterval.
	measureAfterBytes = 1 << 20
	measureInterval   = 10 * time.Second
)

// Layers returns the node's writable layers.
func (l *Launcher) Layers() *layer.Store {
	l.layersOnce.Do(l.openLayers)
	return l.layers
}

func (l *Launcher) openLayers() {
	c := &l.opt.Containers
	o := layer.Options{Dir: filepath.Join(filepath.Dir(c.Dir), "sandboxes"), DefaultMB: c.DiskMB, Space: l.opt.Space.For(c.Dir)}
	if c.Images != nil {
		o.Images = c.Images
	}
	l.layers = layer.Open(o)
}

// startWithLayer starts a container, whose layer cleanUp releases.
func (l *Launcher) startWithLayer(ctx context.Context, w *worker, s *container.Spec) (pid int, err error) {
	if c := w.confinement; c.Sandbox && s.Disk != "" {
		w.layer, err = l.Layers().AcquireKept(s.Disk, c.Tenant, c.Digest)
	} else {
		w.layer, err = l.Layers().Scratch(s.Dir, s.DiskMB)
	}
	if err != nil {
		return 0, err
	}
	defer w.layer.Started()
	s.Layer = w.layer.Source
	s.AwaitsStart = w.confinement.Sandbox && w.isLimited() // AwaitLimits holds its requests back
	return container.Start(ctx, s, func(cmd *exec.Cmd) error { return l.run(ctx, nil, cmd) })
}

// adoptLayer opens the layer of a container that an earlier daemon has started.
func (l *Launcher) adoptLayer(w *worker) {
	dir := l.containerDir(w)
	if c := w.confinement; c.Sandbox && c.Container.Disk != "" {
		dir = l.Layers().Dir(c.Container.Disk)
	}
	var err error
	if w.layer, err = l.Layers().Acquire(dir); err != nil {
		w.layer = &layer.Layer{Source: layer.Source{Dir: dir}}
		l.opt.Log.Warn().Err(err).Stringer("worker", w.spec.Worker).Msg("the disk of a container is only measured from now on")
	}
	w.layer.Started()
}

// watchContainerDisks keeps containers within the node's free space, until the launcher closes.
func (l *Launcher) watchContainerDisks() {
	defer l.Layers().Wait()
	var watch layerWatch
	for pause := space.WatchInterval; retry.Sleep(l.ctx, pause); {
		begun := time.Now()
		l.Layers().Rebalance()
		l.measureLayers(&watch)
		pause = max(space.WatchInterval, 2*time.Since(begun))
	}
}

// layerWatch is the last measurement of the layers that the kernel does not bound.
type layerWatch struct {
	at       time.Time
	free     int64
	accepted map[*worker]int64 // the size of each layer when it was last within all limits
}

// measureLayers ends the containers that grow beyond their size, or on a disk that is low.
func (l *Launcher) measureLayers(last *layerWatch) {
	byDir := map[string]*worker{}
	for _, w := range l.runningContainers() {
		if w.layer != nil && !w.layer.Bounded() {
			byDir[w.layer.Dir] = w
		}
	}
	if len(byDir) == 0 {
		return
	}
	free, _ := disk.Space(l.opt.Containers.Dir)
	if max(free-last.free, last.free-free) < measureAfterBytes && time.Since(last.at) < measureInterval {
		return
	}
	sizes, err := layer.Sizes(l.ctx, slices.Collect(maps.Keys(byDir))...)
	if err != nil {
		return
	}
	node, accepted := l.opt.Space.For(l.opt.Containers.Dir), map[*worker]int64{}
	low := node.AdmitFiles(measureAfterBytes) != nil // after the sizes, so that no burst is accepted
	for dir, w := range byDir {
		size, limit, why := sizes[dir], w.confinement.Container.DiskMB<<20, ""
		before := cmp.Or(last.accepted[w], w.layer.LastSize())
		accepted[w] = before
		switch over := w.layer.Device == "" && limit > 0 && size > limit; {
		case over && size > before+measureAfterBytes: // a sandbox that starts above its limit may delete files
			why = fmt.Sprintf("its files take %s, above its disk limit of %d MB; delete some", yr.FormatBytes(size), limit>>20)
		case low && size > before+maxGrowth:
			why = fmt.Sprintf("its container has %s of files and kept writing, while %s", yr.FormatBytes(size), space.Describe(node.Status()))
		case !over && !low:
			accepted[w] = size
		}
		if why != "" {
			l.opt.Log.Warn().Stringer("worker", w.spec.Worker).Str("why", why).Msg("a worker was ended")
			l.killBecause(w.spec.Worker, why)
		}
	}
	*last = layerWatch{time.Now(), free, accepted}
}

// sharedMount resolves a mount below values.containers.writable_dirs. Its Source is empty for any other.
func (o *Containers) sharedMount(m yr.Mount) (shared yr.Mount, _ error) {
	for _, allowed := range o.WritableDirs {
		relative, _ := filepath.Rel(allowed, m.Source)
		top, err := filepath.EvalSymlinks(allowed)
		if !filepath.IsLocal(relative) {
			continue
		}
		if err == nil && m.Writable {
			err = o.prepareWritable(top, relative)
		}
		if err != nil {
			return shared, refuseContainer("%.200q cannot be mounted: %v", m.Source, err)
		}
		return yr.Mount{Source: filepath.Join(top, relative), Target: filepath.Join("/", m.Target), Writable: m.Writable}, nil
	}
	if m.Writable {
		return shared, refuseContainer("%.200q is not below the node's values.containers.writable_dirs; "+
			"add its directory to that setting, or mount it read-only", m.Source)
	}
	return shared, nil
}

// prepareWritable creates a missing directory for the users of containers, who have no account on the node.
func (o *Containers) prepareWritable(top, relative string) error {
	root, err := os.OpenRoot(top)
	if err != nil {
		return err
	}
	defer root.Close()
	creatingWritable.Lock()
	defer creatingWritable.Unlock()
	info, err := root.Stat(relative)
	if os.IsNotExist(err) && userns.Rootless() && o.OwnNewDir() {
		return cmp.Or(ownerfs.Check(), root.MkdirAll(relative, 0o755))
	} else if os.IsNotExist(err) {
		return cmp.Or(root.MkdirAll(relative, 0o755), root.Chmod(relative, 0o777))
	} else if err != nil {
		return err
	}
	if container.StaysWithUser(info) {
		return ownerfs.Check()
	}
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	if ofNode := owner == 0 || owner == os.Geteuid(); ofNode && info.Mode()&0o003 != 0o003 {
		return fmt.Errorf("a container's user may not write there; run `chmod a+rwx %s` on the node, "+
			"or name a new directory below it", filepath.Join(top, relative))
	}
	return nil
}

// creatingWritable hides a new directory from other starts until it has its mode.
var creatingWritable sync.Mutex
