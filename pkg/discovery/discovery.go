// Package discovery says where each user of a machine keeps sessions, and whose node a program finds there.
package discovery

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// SharedPrefix is the directory of sessions of the first user who starts a node without --log-dir-prefix.
const SharedPrefix = "/tmp/yr_sessions"

// ServicePrefix is the directory of sessions of the systemd service. Only root can create it.
const ServicePrefix = "/var/log/yuanrong"

// The names in a prefix by which a node is found.
const (
	MasterInfo = "yr_current_master_info"
	LatestLink = "latest"
)

// NotAdmitted is the message for a node whose sockets this user may not use.
const NotAdmitted = "belongs to another user, who can admit you with values.allowed_users or values.allowed_groups; `yr start --master` starts your own"

// NumberedPrefix is this user's directory of sessions where SharedPrefix is taken.
func NumberedPrefix() string { return fmt.Sprintf("%s_%d", SharedPrefix, os.Getuid()) }

// owner returns the user ID of a file's owner, or -1 if the file does not exist.
func owner(path string) int {
	var st unix.Stat_t
	if unix.Lstat(path, &st) != nil {
		return -1
	}
	return int(st.Uid)
}

// OwnPrefix is where this user's sessions go without --log-dir-prefix.
func OwnPrefix() string {
	me := os.Getuid()
	free := func(path string) bool { return owner(path) == me || owner(path) < 0 }
	offered := owner(SharedPrefix) == 0 && unix.Access(SharedPrefix, unix.W_OK) == nil // for example, a mounted volume
	if owner(NumberedPrefix()) != me && (free(SharedPrefix) || offered) && free(filepath.Join(SharedPrefix, LatestLink)) {
		return SharedPrefix
	}
	return NumberedPrefix()
}

// ClaimPrefix makes OwnPrefix, so that of two users who start at once only one gets SharedPrefix.
func ClaimPrefix() string {
	_ = unix.Mkdir(OwnPrefix(), 0o755) // the first use of the directory reports any error
	return OwnPrefix()
}

// MasterInfoPath is the file that names the node which programs use by default; "" if there is none.
// The SDKs for Python and C++ follow the same rule.
func MasterInfoPath() string { return cmp.Or(os.Getenv("YR_MASTER_INFO_PATH"), runningInfo()) }

// runningInfo is machineInfo, except that a batch job finds its own node and no other job's.
func runningInfo() string {
	if own, used := BatchPrefix(); used {
		return filepath.Join(own, MasterInfo)
	}
	if info := machineInfo(); info != "" && !ofOtherJob(filepath.Dir(info)) {
		return info
	}
	return ""
}

// machineInfo finds this user's node, else root's, else the service's. Only root accepts any user's node, because a program sends its node
// its code, and unpickles the responses.
func machineInfo() string {
	me := os.Getuid()
	if own := filepath.Join(NumberedPrefix(), MasterInfo); owner(own) == me {
		return own
	}
	shared := filepath.Join(SharedPrefix, MasterInfo)
	if uid := owner(shared); uid == me || uid == 0 || me == 0 && uid > 0 {
		return shared
	}
	if service := filepath.Join(ServicePrefix, MasterInfo); owner(service) >= 0 {
		return service
	}
	return ""
}

// CurrentPrefix is where commands look for a node without --log-dir-prefix.
func CurrentPrefix() string {
	if info := runningInfo(); info != "" {
		return filepath.Dir(info)
	}
	if own, _ := BatchPrefix(); ofOtherJob(OwnPrefix()) {
		return own
	}
	return OwnPrefix()
}
