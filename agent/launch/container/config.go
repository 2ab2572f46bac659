package container

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/moby/profiles/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"yr/pkg/userns"
)

// capabilities are Docker's, except for CAP_MKNOD. They apply only within the container's user namespace.
var capabilities = []string{
	"CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER", "CAP_FSETID", "CAP_KILL", "CAP_SETGID", "CAP_SETUID", "CAP_NET_BIND_SERVICE", "CAP_SYS_CHROOT",
	"CAP_AUDIT_WRITE", "CAP_NET_RAW", "CAP_SETFCAP", "CAP_SETPCAP",
}

// writeConfig writes the bundle's config.json, whose variables may be secrets. Hooks read it as the container's root.
// Other containers have the same IDs, but the bundle is not in their mount namespaces.
func (s *Spec) writeConfig() error {
	config, err := s.config()
	if err != nil {
		return err
	}
	text, err := json.Marshal(config)
	if err != nil {
		return err
	}
	path := filepath.Join(bundle, "config.json")
	if err := os.WriteFile(path, text, 0o600); err != nil || config.Hooks == nil {
		return err
	}
	if err := os.Chown(path, -1, FirstID); err != nil {
		return err
	}
	return unix.Chmod(path, 0o640)
}

// config returns the runtime's configuration. The container joins the network namespace of the calling thread.
func (s *Spec) config() (_ *specs.Spec, err error) {
	ids := []specs.LinuxIDMapping{{HostID: FirstID, Size: uint32(userns.IDs())}} //nolint:gosec // a few million at most
	c := &specs.Spec{
		Version: "1.0.2", Hostname: hostname,
		Root: &specs.Root{Path: filepath.Join(bundle, "rootfs"), Readonly: s.ReadOnly},
		Process: &specs.Process{
			Args: s.Args, Env: s.Env, Cwd: s.WorkDir, OOMScoreAdj: s.OOMScore, NoNewPrivileges: s.NoNewPrivileges,
			Capabilities: &specs.LinuxCapabilities{Bounding: capabilities},
			User:         specs.User{UID: s.Account.UID, GID: s.Account.GID, AdditionalGids: s.Account.Groups},
		},
		Mounts: []specs.Mount{
			{Destination: "/proc", Type: "proc", Source: "proc"},
			{Destination: "/dev", Type: "tmpfs", Source: "tmpfs", Options: []string{"nosuid", "mode=755"}},
			{Destination: "/dev/pts", Type: "devpts", Source: "devpts", Options: []string{"nosuid", "noexec", "newinstance", "ptmxmode=0666", "max=256"}},
			{Destination: "/dev/shm", Type: "tmpfs", Source: "shm", Options: s.shmOptions()},
		},
		Linux: &specs.Linux{
			UIDMappings: ids, GIDMappings: ids, CgroupsPath: s.Group.RuntimePath(),
			Namespaces: []specs.LinuxNamespace{
				{Type: specs.UserNamespace}, {Type: specs.MountNamespace}, {Type: specs.PIDNamespace}, {Type: specs.IPCNamespace}, {Type: specs.UTSNamespace},
				{Type: specs.NetworkNamespace, Path: fmt.Sprintf("/proc/%d/ns/net", unix.Gettid())},
			},
			MaskedPaths:   []string{"/proc/keys", "/proc/timer_list", "/proc/sched_debug", "/sys/firmware", "/sys/devices/virtual/powercap"},
			ReadonlyPaths: []string{"/proc/sys"},
		},
	}
	bind := func(source, target string) {
		c.Mounts = append(c.Mounts, specs.Mount{Destination: target, Type: "bind", Source: source, Options: []string{"rbind", "ro", "nosuid", "nodev"}})
	}
	if s.Account.UID == 0 {
		c.Process.Capabilities.Effective, c.Process.Capabilities.Permitted = capabilities, capabilities
	}
	s.addSystemMounts(c)
	for i, m := range s.Mounts {
		bind(mountSource(i), m.Target)
	}
	c.Mounts = append(c.Mounts, s.sharedMounts()...)
	if s.Output != nil {
		c.Mounts = append(c.Mounts, specs.Mount{Destination: s.Output.Target, Type: "bind", Source: outputSource, Options: []string{"bind", "nosuid", "nodev"}})
	}
	for i, m := range c.Mounts {
		if m.Type == "bind" && isNoExec(m.Source) {
			c.Mounts[i].Options = append(m.Options, "noexec")
		}
	}
	if err := s.addCards(c); err != nil {
		return nil, err
	}
	if s.Runtime != GVisor {
		c.Linux.Seccomp, err = seccomp.GetDefaultProfile(c)
	}
	if c.Linux.Seccomp != nil {
		c.Linux.Seccomp.Architectures = nil // only the native one: filters for 32-bit programs make each start 15 ms slower
	}
	return c, err
}
