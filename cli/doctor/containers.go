package doctor

import (
	"fmt"
	"os"
	"os/exec"
	"strings"

	"yr/agent/launch/cgroup"
	"yr/agent/launch/container"
	"yr/pkg/config"
)

// containers reports whether a node that is started here can limit workers and run images. Both are optional.
func containers(c check, s *config.Settings, pid int) {
	ours, _ := os.ReadFile("/proc/self/cgroup")
	theirs, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	_, err := cgroup.Find(s.DataDir)
	switch {
	case !s.Limits.Cgroups:
		c.ok("no limits and no images, because values.limits.cgroups is false")
		return
	case cgroup.IsManaged(pid):
	case pid != 0 && string(ours) != string(theirs):
		c.ok("not checked, because the node runs in another cgroup; its log says what it found")
		return
	case err != nil:
		c.ok("no limits and no images: %v; they need a cgroup of the node's own, as in a systemd unit with Delegate=yes", err)
		return
	}
	runtimes, err := container.Runtimes(s.Containers.Runtimes)
	if err != nil {
		c.ok("cgroups enforce limits; no images: %v", err)
		return
	}
	c.ok("cgroups enforce limits; images run with %s", strings.Join(runtimes, ", "))
	for _, tool := range [][2]string{{container.NetworkTool, "outbound network access"}, {"nsenter", "outbound network access"}, {"mkfs.ext4", "a disk limit"}} {
		if _, err := exec.LookPath(tool[0]); err != nil {
			c.ok("containers with %s are refused until %s is installed", tool[1], tool[0])
		}
	}
}
