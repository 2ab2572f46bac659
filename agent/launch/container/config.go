package container

import (
	"fmt"
	"path/filepath"

	"github.com/moby/profiles/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"yr/pkg/images"
)

// capabilities are what package managers need. They apply only within the container's user namespace.
var capabilities = []string{
	"CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER", "CAP_FSETID", "CAP_KILL", "CAP_SETGID", "CAP_SETUID", "CAP_NET_BIND_SERVICE", "CAP_SYS_CHROOT",
}

// config returns the runtime's configuration. The container joins the network namespace of the calling thread.
func (s *Spec) config() (_ *specs.Spec, err error) {
	ids := []specs.LinuxIDMapping{{HostID: FirstID, Size: images.IDs}}
	c := &specs.Spec{
		Version: "1.0.2", Hostname: hostname,
		Root: &specs.Root{Path: filepath.Join(bundle, "rootfs"), Readonly: s.ReadOnly},
		Process: &specs.Process{
			Args: s.Args, Env: s.Env, Cwd: s.WorkDir, NoNewPrivileges: true, OOMScoreAdj: s.OOMScore,
			Capabilities: &specs.LinuxCapabilities{Bounding: capabilities, Effective: capabilities, Permitted: capabilities},
		},
		Mounts: []specs.Mount{
			{Destination: "/proc", Type: "proc", Source: "proc"},
			{Destination: "/dev", Type: "tmpfs", Source: "tmpfs", Options: []string{"nosuid", "mode=755"}},
			{Destination: "/dev/pts", Type: "devpts", Source: "devpts", Options: []string{"nosuid", "noexec", "newinstance", "ptmxmode=0666", "max=256"}},
			{Destination: "/dev/shm", Type: "tmpfs", Source: "shm", Options: []string{"nosuid", "nodev", "mode=1777"}},
		},
		Linux: &specs.Linux{
			UIDMappings: ids, GIDMappings: ids, CgroupsPath: s.Group.RuntimePath(),
			Namespaces: []specs.LinuxNamespace{
				{Type: specs.UserNamespace}, {Type: specs.MountNamespace}, {Type: specs.PIDNamespace}, {Type: specs.IPCNamespace}, {Type: specs.UTSNamespace},
				{Type: specs.NetworkNamespace, Path: fmt.Sprintf("/proc/%d/ns/net", unix.Gettid())},
			},
			MaskedPaths:   []string{"/proc/keys", "/proc/timer_list", "/proc/sched_debug"},
			ReadonlyPaths: []string{"/proc/sys"},
		},
	}
	bind := func(source, target string) {
		c.Mounts = append(c.Mounts, specs.Mount{Destination: target, Type: "bind", Source: source, Options: []string{"bind", "ro", "nosuid", "nodev"}})
	}
	for name := range etcFiles {
		bind(filepath.Join(bundle, name), "/etc/"+name)
	}
	for i, m := range s.Mounts {
		bind(mountSource(i), m.Target)
	}
	if s.Output != nil {
		c.Mounts = append(c.Mounts, specs.Mount{Destination: s.Output.Target, Type: "bind", Source: outputSource, Options: []string{"bind", "nosuid", "nodev"}})
	}
	if s.Runtime != GVisor {
		c.Linux.Seccomp, err = seccomp.GetDefaultProfile(c)
	}
	if c.Linux.Seccomp != nil {
		c.Linux.Seccomp.Architectures = nil // only the native one: filters for 32-bit programs make each start 15 ms slower
	}
	return c, err
}
