package container

// What every container has beside its image: /sys, /dev/shm and two files in /etc.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

const (
	sysSource = bundle + "/sys"
	etcSource = bundle + "/etc"
)

// mountSystem runs in the container's network namespace. The runtime cannot mount sysfs itself, because the container's
// user namespace does not own that network.
func (s *Spec) mountSystem() error {
	const flags = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	if err := mount("sysfs", sysSource, "sysfs", flags|unix.MS_RDONLY, ""); err != nil {
		return err
	}
	err := mount("tmpfs", etcSource, "tmpfs", flags, "mode=755,size=1m")
	nodeConf, _ := os.ReadFile("/etc/resolv.conf") // a node need not have one
	for name, content := range map[string]string{
		"resolv.conf": s.resolvConf(string(nodeConf)),
		"hosts":       "127.0.0.1 localhost " + hostname + "\n::1 localhost\n",
	} {
		path := filepath.Join(etcSource, name)
		err = errors.Join(err, writeReadable(path, content), os.Chown(path, FirstID, FirstID))
	}
	return err
}

func (s *Spec) addSystemMounts(c *specs.Spec) {
	add := func(kind, source, target string, options ...string) {
		options = append(options, "nosuid", "nodev")
		c.Mounts = append(c.Mounts, specs.Mount{Type: kind, Source: source, Destination: target, Options: options})
	}
	access := "rw"
	if s.ReadOnly {
		access = "ro"
	}
	for _, name := range []string{"resolv.conf", "hosts"} {
		add("bind", filepath.Join(etcSource, name), "/etc/"+name, "bind", access)
	}
	if s.Runtime == GVisor { // it has its own /sys
		return
	}
	add("bind", sysSource, "/sys", "bind", "ro")
	add("cgroup", "cgroup", "/sys/fs/cgroup", "ro")
	if s.Group.IsV2() {
		c.Linux.Namespaces = append(c.Linux.Namespaces, specs.LinuxNamespace{Type: specs.CgroupNamespace})
	}
}

// shmOptions limit /dev/shm to half of the container's memory. Killing a process does not free those files, so they
// could otherwise end the whole container.
func (s *Spec) shmOptions() []string {
	options := []string{"nosuid", "nodev", "mode=1777"}
	if s.MemoryMB > 0 {
		options = append(options, fmt.Sprintf("size=%d", s.MemoryMB<<20/2))
	}
	return options
}
