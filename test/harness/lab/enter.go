package lab

import (
	"os"
	"os/exec"
	"syscall"
)

// enteredVariable is in the environment of a process that Enter has started again.
const enteredVariable = "YR_LAB_ENTERED"

// Enter starts this process again in network and mount namespaces of its own, so that nothing of its labs reaches
// the machine or outlives the process. An ordinary user also gets a user namespace, and may make labs there.
// Call it first in TestMain. If the machine permits no such namespaces it returns, and Available says so.
func Enter() {
	unshare, err := exec.LookPath("unshare")
	if err != nil || os.Getenv(enteredVariable) != "" {
		return
	}
	const setUp = `export PATH=$PATH:/usr/sbin:/sbin; mount -t tmpfs none /run; ip link set lo up; exec "$@"`
	argv := []string{unshare, "--net", "--mount"}
	if os.Geteuid() != 0 {
		argv = append(argv, "--map-root-user")
	}
	argv = append(argv, "sh", "-ec", setUp, "sh")
	if exec.Command(unshare, append(argv[1:], "true")...).Run() == nil {
		_ = syscall.Exec(unshare, append(argv, os.Args...), append(os.Environ(), enteredVariable+"=1"))
	}
}
