package launch

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"yr/agent/launch/cgroup"
	"yr/agent/launch/container"
	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// Packages for contained workers. Installing runs the packages' code, so it happens in a container like the worker's.

// minBuilderMB is the lowest memory limit of an installer, which may need more than a small worker.
const minBuilderMB = 1024

// mountPackages installs requirements, unless the node has them for this tenant and image, and adds their mount to s.
func (l *Launcher) mountPackages(ctx context.Context, w *worker, lang language.Language, pip []string, s *container.Spec) error {
	installer, ok := lang.(language.ContainedInstaller)
	if !ok {
		return refuseContainer("pip is for Python, and this worker runs %s; leave it out", lang.Name())
	}
	spec, limits := *s, w.limits
	if limits.MemoryMB > 0 {
		limits.MemoryMB = max(limits.MemoryMB, minBuilderMB)
	}
	spec.Account = container.Account{}
	builder := language.Builder{Key: w.confinement.Digest + string(w.spec.Tenant), Code: fmt.Sprint(s.WorkDir, s.Mounts)}
	builder.Run = func(ctx context.Context, dir string, command []string, env map[string]string, output io.Writer) error {
		spec.Env = language.FormatEnv(language.Overlay(language.ParseEnv(spec.Env), env))
		spec.Args, spec.ReadOnly, spec.Output = command, false, &yr.Mount{Source: dir, Target: language.PackagesDir}
		return l.runBuilder(ctx, &spec, limits, output)
	}
	dir, lock, err := installer.InstallContained(ctx, builder, pip, &w.order, func(line string) { l.tellWaiting(w, line) })
	if err != nil {
		return err
	}
	_ = os.Chmod(dir, 0o755) //nolint:gosec // 0.2.0 made it for the container's root only
	w.packages, w.confinement.Packages = lock, lock.Name()
	s.Mounts = append(s.Mounts, yr.Mount{Source: dir, Target: language.PackagesDir})
	return nil
}

// runBuilder runs a container without sockets until it closes its output.
func (l *Launcher) runBuilder(ctx context.Context, s *container.Spec, limits cgroup.Limits, output io.Writer) error {
	builder := &worker{spec: Spec{Worker: yr.NewID()}, confinement: &Confinement{}}
	defer l.cleanUp(builder)
	s.Dir, s.Group = l.containerDir(builder), l.opt.Cgroups.Group(builder.spec.Worker.String())
	if err := cmp.Or(os.MkdirAll(s.Dir, 0o700), s.Group.Create(limits)); err != nil {
		return err
	}
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	defer read.Close()
	defer context.AfterFunc(ctx, func() { _ = read.Close() })()
	s.Stdout, s.Stderr = write, write
	_, err = l.startWithLayer(ctx, builder, s)
	_ = write.Close()
	_, interrupted := io.Copy(output, read)
	if s.Group.OOMKilled() {
		return fmt.Errorf("it ran out of memory at its limit of %d MB", limits.MemoryMB)
	}
	return cmp.Or(err, interrupted)
}

// retainPackages locks the packages of an adopted worker again.
func (w *worker) retainPackages() {
	if lock, err := os.Open(w.confinement.Packages); err == nil {
		w.packages = lock
		_ = unix.Flock(int(lock.Fd()), unix.LOCK_SH|unix.LOCK_NB) // fails only if the packages are being removed
	}
}
