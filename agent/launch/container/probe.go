package container

// What a node learns by starting a container.

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
)

const (
	// ProbeCommand is the first argument with which the yr binary calls Probe.
	ProbeCommand = "__container-probe"
	// ProbeRuns is the first line that Probe prints.
	ProbeRuns = "the container runs"
	// ProbeHasNetwork is what the probe prints if it finds a network.
	ProbeHasNetwork = "the container has a network"
)

// Probe is the program of the containers that `yr doctor` starts. It sends no packet.
func Probe() error {
	fmt.Println(ProbeRuns)
	addresses, err := net.InterfaceAddrs()
	for _, address := range addresses {
		if subnet, ok := address.(*net.IPNet); ok && subnet.IP.To4() != nil && !subnet.IP.IsLoopback() {
			fmt.Println(ProbeHasNetwork)
		}
	}
	return err
}

// KnownFailure returns the cause and the remedy for the output of a runtime that has failed, or nil.
func KnownFailure(output string) error {
	if strings.Contains(output, "in root network namespace") { // https://github.com/google/gvisor/issues/10704
		return errors.New(`the node's runsc (gVisor) cannot set up a network on this kernel; pass runtime='runc'. ` +
			"To keep gVisor's stronger isolation, block the network, or install a current runsc from gvisor.dev")
	}
	if strings.Contains(output, "cgroups in hybrid mode not supported") {
		return errors.New("crun refuses this machine's mix of cgroup v1 and v2; run `sudo apt-get install runc`, and use runc")
	}
	if strings.Contains(output, "exec format error") {
		return errors.New("its programs are for another processor; use an image for linux/" + runtime.GOARCH)
	}
	return nil
}

// Advice says how to find the cause of a failed start that KnownFailure does not know.
func Advice() string {
	if enforcing, _ := os.ReadFile("/sys/fs/selinux/enforce"); string(enforcing) == "1" {
		return "run `yr doctor` on the node, and `sudo ausearch -m avc -ts recent` to see whether SELinux has denied the start"
	}
	return "run `yr doctor` on the node to check its containers"
}
