package protect

// Chooses the user IDs of tenants, and finds their groups.

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// The IDs lie above those of containers. Each tenant has a user and a group of one number, and each node a group.
const (
	firstTenantID, tenantIDs = 0x7200_0000, 0x0800_0000
	firstNodeID, nodeIDs     = 0x7a00_0000, 0x0400_0000

	// The end of the tenants' range lies above SSSD's default range, which ends at 2000200000.
	firstExclusiveID, exclusiveIDs = 0x7800_0000, 0x0200_0000
)

const (
	retiredMark   = "+removed" // follows the name in the claim of a removed tenant
	lookupTimeout = 5 * time.Second
)

// acceleratorFiles are the devices whose groups tenants join.
var acceleratorFiles = []string{
	"/dev/nvidia*", "/dev/nvidia-caps/*", "/dev/dri/renderD*", "/dev/kfd", "/dev/accel/*", "/dev/infiniband/uverbs*",
	"/dev/davinci*", "/dev/devmm_svm", "/dev/hisi_hdc",
}

// Claim asks for the user of a tenant.
type Claim struct {
	Dir    string // has a link from each ID that was ever given on this node to its tenant
	Tenant string

	// Exclusive is the rule tenant-user-ids: a new ID is outside SSSD's range, and was never a removed tenant's.
	Exclusive bool
	Removed   time.Time // when the last tenant of this name was removed; zero if none is known
	Lasting   string    // a folder of the tenant that other nodes may share; may be empty or missing

	Groups []string // the names or numbers of further groups
}

// User returns the tenant's user. A tenant keeps the ID that it has on this node. Nodes with a shared file system must
// agree on a new ID, so that is the owner of the lasting folder, or else follows from the name and the last removal.
func (c Claim) User() (User, error) {
	groups := append([]int{nodeGroup(c.Dir)}, acceleratorGroups()...)
	for _, name := range c.Groups {
		group, err := findGroup(name)
		if err != nil {
			return User{}, err
		}
		groups = append(groups, group)
	}
	if u, ok := FindUser(c.Dir, c.Tenant); ok {
		return User{ID: u.ID, Groups: groups}, nil
	}
	id, err := c.newID()
	return User{ID: id, Groups: groups}, err
}

// FindUser returns the user that a tenant has on this node, with only the node's group. dir is Claim.Dir.
func FindUser(dir, tenant string) (User, bool) {
	claims, _ := os.ReadDir(dir) // it is missing until the first claim
	for _, claim := range claims {
		if holder, _ := os.Readlink(filepath.Join(dir, claim.Name())); holder == tenant {
			id, err := strconv.ParseUint(claim.Name(), 10, 32)
			return User{ID: uint32(id), Groups: []int{nodeGroup(dir)}}, err == nil
		}
	}
	return User{}, false
}

// Retire notes that the tenant with this user was removed. No other name gets the ID, because files may still have it.
func (u User) Retire(dir, tenant string) error { return setHolder(dir, u.ID, tenant+retiredMark) }

func claimPath(dir string, id uint32) string { return filepath.Join(dir, strconv.Itoa(int(id))) }

func setHolder(dir string, id uint32, holder string) error {
	draft := claimPath(dir, id) + ".new"
	_ = os.Remove(draft)
	if err := os.Symlink(holder, draft); err != nil {
		return err
	}
	return os.Rename(draft, claimPath(dir, id))
}

func (c Claim) newID() (uint32, error) {
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return 0, err
	}
	var lasting unix.Stat_t
	if unix.Stat(c.Lasting, &lasting) == nil && lasting.Uid >= firstTenantID && lasting.Uid < firstTenantID+tenantIDs {
		if isTaken, err := c.take(lasting.Uid); isTaken || err != nil {
			return lasting.Uid, err
		}
	}
	first, count, seed := uint32(firstTenantID), uint32(tenantIDs), c.Tenant
	if c.Exclusive {
		first, count = firstExclusiveID, exclusiveIDs
		if !c.Removed.IsZero() {
			seed += fmt.Sprint("+", c.Removed.UnixNano())
		}
	}
	for n := hash(seed); ; n++ {
		if isTaken, err := c.take(first + n%count); isTaken || err != nil {
			return first + n%count, err
		}
	}
}

// take claims an ID, unless another tenant has it, or a user or group of the machine.
func (c Claim) take(id uint32) (bool, error) {
	if holder, _ := os.Readlink(claimPath(c.Dir, id)); holder == c.Tenant+retiredMark && !c.Exclusive {
		return true, setHolder(c.Dir, id, c.Tenant)
	}
	if isKnownID(strconv.Itoa(int(id))) {
		return false, nil
	}
	err := os.Symlink(c.Tenant, claimPath(c.Dir, id))
	if errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	return err == nil, err
}

func hash(text string) uint32 {
	sum := sha256.Sum256([]byte(text))
	return binary.BigEndian.Uint32(sum[:])
}

func isKnownID(id string) bool {
	_, noUser := user.LookupId(id)
	_, noGroup := user.LookupGroupId(id)
	return noUser == nil || noGroup == nil || lookUp("passwd", id) != nil || lookUp("group", id) != nil
}

// lookUp returns the fields of a user or a group, or nil. Unlike os/user without cgo, it also asks SSSD and LDAP.
func lookUp(database, key string) []string {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	line, err := exec.CommandContext(ctx, "getent", database, "--", key).Output()
	if err != nil {
		return nil
	}
	return strings.Split(string(line), ":")
}

func findGroup(name string) (int, error) {
	if id, err := strconv.ParseUint(name, 10, 32); err == nil {
		return int(id), nil
	}
	if group, err := user.LookupGroup(name); err == nil {
		return strconv.Atoi(group.Gid)
	}
	if fields := lookUp("group", name); len(fields) > 2 {
		return strconv.Atoi(fields[2])
	}
	return 0, fmt.Errorf("values.tenants.groups names the group %q, which this machine does not have", name)
}

func nodeGroup(usersDir string) int { return int(firstNodeID + hash(usersDir)%nodeIDs) }

func acceleratorGroups() (groups []int) {
	for _, path := range glob(acceleratorFiles...) {
		var st unix.Stat_t
		if unix.Stat(path, &st) == nil && st.Gid != 0 && !slices.Contains(groups, int(st.Gid)) {
			groups = append(groups, int(st.Gid))
		}
	}
	return groups
}
