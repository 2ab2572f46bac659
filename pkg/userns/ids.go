package userns

// The user and group IDs of containers, and where a node without root gets them.

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	osuser "os/user"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/moby/sys/user"
)

const (
	// FirstID is the user and group ID of a container's root, as an operation sees it. It is far above those of accounts.
	FirstID = 0x7100_0000

	maxIDs   = 1 << 21 // includes the IDs in archives that were made on Windows
	nobody   = 65534
	minRange = 1 << 16 // what useradd gives each user

	directoryTimeout = 5 * time.Second
)

// isMachineRoot is false for the root of a user namespace.
var isMachineRoot = sync.OnceValue(func() bool {
	ids, _ := os.ReadFile("/proc/self/uid_map")
	return os.Geteuid() == 0 && bytes.Contains(ids, []byte("4294967295"))
})

// Rootless reports whether the node runs without the machine's root. The answer is the same within an operation.
func Rootless() bool { return !isMachineRoot() }

// NetworkID returns the user of containers' outbound connections. The node's ports trust root and the node's own user.
func NetworkID() int {
	if Rootless() {
		return nobody // gVisor's kernel runs as this user, and the usual range has only one ID to spare
	}
	return FirstID - 1
}

// IDs returns the number of user and group IDs that a container has, or 0 if the node's user has none to give.
func IDs() int {
	switch {
	case !Rootless():
		return maxIDs
	case helperIDs != 0:
		return helperIDs
	}
	m, _ := findMapping() // Run reports the error
	return m.count
}

// mapping holds subordinate IDs of the node's user. Containers get count of them, and the next one is NetworkID.
type mapping struct{ firstUser, firstGroup, count int }

func findMapping() (mapping, error) {
	name := strconv.Itoa(os.Geteuid())
	if current, err := osuser.Current(); err == nil {
		name = current.Username
	}
	users, _ := user.ParseSubIDFile("/etc/subuid") // a missing file has no ranges
	groups, _ := user.ParseSubIDFile("/etc/subgid")
	found, err := chooseMapping(name, os.Geteuid(), users, groups)
	if err != nil {
		if fromDirectory, missing := directoryMapping(); missing == nil {
			return fromDirectory, nil
		}
	}
	return found, err
}

// directoryMapping asks the sources of nsswitch.conf, such as SSSD, which a static binary cannot load.
var directoryMapping = sync.OnceValues(func() (mapping, error) {
	ctx, cancel := context.WithTimeout(context.Background(), directoryTimeout)
	defer cancel()
	ask := func(tool string, args ...string) string {
		output, _ := exec.CommandContext(ctx, tool, args...).Output() // a failure gives no ranges
		return string(bytes.TrimSpace(output))
	}
	name := ask("id", "-un")
	return chooseMapping(name, os.Geteuid(), parseRanges(ask("getsubids", name)), parseRanges(ask("getsubids", "-g", name)))
})

// parseRanges reads the output of getsubids.
func parseRanges(output string) (ranges []user.SubID) {
	for line := range strings.Lines(output) {
		var r user.SubID
		if _, err := fmt.Sscanf(line, "%d: %s %d %d", new(int), &r.Name, &r.SubID, &r.Count); err == nil {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

func chooseMapping(name string, uid int, users, groups []user.SubID) (mapping, error) {
	var own [2]user.SubID
	free := int64(100_000)
	for i, ranges := range [][]user.SubID{users, groups} {
		for _, r := range ranges {
			free = max(free, r.SubID+r.Count)
			if isOwn := r.Name == name || r.Name == strconv.Itoa(uid); isOwn && own[i].Count < minRange {
				own[i] = r
			}
		}
	}
	count := min(own[0].Count, own[1].Count)
	if count < minRange {
		return mapping{}, fmt.Errorf("the user %[1]s has no range of %[2]d IDs in /etc/subuid and /etc/subgid; "+
			"run `sudo usermod --add-subuids %[3]d-%[4]d --add-subgids %[3]d-%[4]d %[1]s`", name, minRange, free, free+minRange-1)
	}
	return mapping{int(own[0].SubID), int(own[1].SubID), min(int(count)-1, maxIDs)}, nil
}

// apply makes the node's user root of a process's namespace, and gives the other IDs the numbers that root would use.
func (m mapping) apply(pid int) error {
	for tool, ids := range map[string][2]int{"newuidmap": {os.Geteuid(), m.firstUser}, "newgidmap": {os.Getegid(), m.firstGroup}} {
		own, first := ids[0], ids[1]
		args := fmt.Sprint(pid, 0, own, 1, FirstID, first, m.count, NetworkID(), first+m.count, 1)
		if output, err := exec.Command(tool, strings.Fields(args)...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s failed (%w: %s); it is a setuid program, so start the node without NoNewPrivileges",
				tool, err, bytes.TrimSpace(output))
		}
	}
	return nil
}

// Check returns what this process lacks to run operations, with the command that provides it.
func Check() error {
	if !Rootless() {
		return nil
	}
	for _, tool := range []string{"newuidmap", "newgidmap"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("a node without root needs %s; run `sudo apt-get install uidmap` or `sudo dnf install shadow-utils`", tool)
		}
	}
	if _, err := findMapping(); err != nil {
		return err
	}
	for _, s := range []struct{ name, forbids, allows string }{
		{"user.max_user_namespaces", "0", "65536"},
		{"kernel.unprivileged_userns_clone", "0", "1"},
	} {
		value, _ := os.ReadFile("/proc/sys/" + strings.ReplaceAll(s.name, ".", "/"))
		if string(bytes.TrimSpace(value)) == s.forbids {
			return fmt.Errorf("this machine allows user namespaces only to root; run `sudo sysctl %s=%s`", s.name, s.allows)
		}
	}
	restricted, _ := os.ReadFile("/proc/sys/kernel/apparmor_restrict_unprivileged_userns")
	if string(bytes.TrimSpace(restricted)) == "1" && !hasAppArmorProfile() {
		binary, _ := os.Executable()
		return fmt.Errorf("AppArmor allows user namespaces only to programs with a profile; run `%s`", profileCommand(binary))
	}
	return nil
}

// profileCommand returns the shell command that installs packaging/apparmor for a binary at another path.
func profileCommand(binary string) string {
	name := fmt.Sprintf("yr-%08x", crc32.ChecksumIEEE([]byte(binary))) // a machine may have several
	profile := fmt.Sprintf("abi <abi/4.0>, profile %s %q flags=(unconfined) { userns, }", name, binary)
	return fmt.Sprintf("echo '%s' | sudo tee /etc/apparmor.d/%[2]s && sudo apparmor_parser -r /etc/apparmor.d/%[2]s",
		strings.ReplaceAll(profile, "'", `'\''`), name)
}

// hasAppArmorProfile reports whether a profile, and not Ubuntu's default, decides about this process's user namespaces.
func hasAppArmorProfile() bool {
	label, err := os.ReadFile("/proc/self/attr/apparmor/current")
	return err == nil && string(bytes.TrimSpace(label)) != "unconfined"
}
