package launch

// What a node can offer of limits and containers. `yr doctor` starts a real container with each runtime.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"yr/agent/launch/cgroup"
	"yr/agent/launch/container"
	"yr/pkg/kernel"
	"yr/pkg/userns"
	"yr/pkg/yr"
)

const probeMemoryMB = 256

// EnforcesLimits begins the finding of a node whose workers have cgroups.
const EnforcesLimits = "cgroups enforce limits"

// CheckContainers says what works. A finding without advice is good. The launcher need not be open.
func (l *Launcher) CheckContainers(ctx context.Context) (findings []yr.Finding) {
	add := func(found string, err error) {
		f := yr.Finding{Check: "containers", Found: found}
		if err != nil {
			cause, remedy, _ := strings.Cut(err.Error(), "; ")
			f.Found, f.Advice = found+": "+cause, cmp.Or(remedy, "see what a node needs in docs/containers.md")
		}
		findings = append(findings, f)
	}
	o := &l.opt.Containers
	switch {
	case !l.opt.Limits.Cgroups:
		add("no limits and no images, because values.limits.cgroups is false", nil)
	case l.opt.Cgroups == nil:
		add("no limits and no images", o.Unavailable)
	case o.Unavailable != nil:
		add(EnforcesLimits+", but images cannot run", o.Unavailable)
	case userns.Rootless():
		add(EnforcesLimits+"; without root, a container's disk is measured and not reserved", nil)
	default:
		add(EnforcesLimits, nil)
	}
	for _, runtime := range o.Runtimes {
		if online := l.probe(ctx, yr.Container{Runtime: runtime}); online == nil {
			add(runtime+" ran a container with a network", nil)
		} else if offline := l.probe(ctx, yr.Container{Runtime: runtime, BlockNetwork: true}); offline == nil {
			add(runtime+" runs only containers whose network is blocked", online)
		} else {
			add(runtime+" runs no container", offline)
		}
	}
	return findings
}

// probe runs the yr binary in an empty image.
func (l *Launcher) probe(ctx context.Context, options yr.Container) error {
	ctx, cancel := context.WithTimeout(ctx, l.opt.StartTimeout)
	defer cancel()
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	image := l.containerDir(&worker{spec: Spec{Worker: yr.NewID()}}) // a name that removeLeftovers knows
	if err := os.MkdirAll(image, 0o700); err != nil {
		return err
	}
	defer os.Remove(image)
	options.WorkDir, options.Mounts = "/", []yr.Mount{{Source: binary, Target: "/yr"}}
	options.DiskMB = min(l.opt.Containers.DiskMB, minDiskMB)
	s := &container.Spec{Container: options, ImageRoot: image, Subnet: l.opt.Containers.Subnet}
	s.Args, s.Env = []string{"/yr", container.ProbeCommand}, []string{"HOME=/"}
	var output strings.Builder
	err = l.runBuilder(ctx, s, cgroup.Limits{MemoryMB: probeMemoryMB}, &output)
	printed, wanted := strings.TrimSpace(output.String()), container.ProbeHasNetwork
	if options.BlockNetwork {
		wanted = container.ProbeRuns
	}
	if err == nil && !strings.Contains(printed, wanted) {
		err = fmt.Errorf("it did not print %q", wanted)
	}
	if err != nil && printed != "" {
		return cmp.Or(container.KnownFailure(printed), fmt.Errorf("%w: %.1000s", err, printed))
	}
	return err
}

// FindContainment sets Cgroups, which the caller must close, and leaves only the usable ones in Containers.Runtimes.
func (o *Options) FindContainment(dataDir string) {
	c := &o.Containers
	var noCgroups error
	o.Cgroups, noCgroups = openCgroups(dataDir, o.Limits.Cgroups)
	oldKernel := kernel.CheckContainers(userns.Rootless())
	switch {
	case noCgroups != nil && oldKernel != nil:
		c.Runtimes, c.Unavailable = nil, fmt.Errorf("workers get no cgroups: %w. Also, %w", noCgroups, oldKernel)
	case noCgroups != nil:
		c.Runtimes, c.Unavailable = nil, fmt.Errorf("workers get no cgroups: %w", noCgroups)
	case oldKernel != nil:
		c.Runtimes, c.Unavailable = nil, oldKernel
	default:
		c.Runtimes, c.Unavailable = container.Runtimes(c.Runtimes)
	}
}

func openCgroups(dataDir string, enabled bool) (*cgroup.Tree, error) {
	if !enabled {
		return nil, errors.New("values.limits.cgroups is false; set it to true")
	}
	tree, err := cgroup.Claim(dataDir)
	if err == nil {
		err = tree.Open()
	}
	if err != nil {
		return nil, err
	}
	return tree, nil
}
