package session

import (
	"encoding/binary"
	"errors"
	"math"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

// Guests are the users and groups, by number, that may use a node's sockets besides its own user and root.
// They are named in access control lists, so the kernel decides, also for other containers and supplementary groups.
type Guests struct{ users, groups []uint32 }

// FindGuests looks up names and numbers.
func FindGuests(users, groups []string) (g Guests, err error) {
	if g.users, err = numbers("allowed_users", "passwd", users); err == nil {
		g.groups, err = numbers("allowed_groups", "group", groups)
	}
	return g, err
}

func numbers(setting, database string, names []string) (ids []uint32, _ error) {
	for _, name := range names {
		id, err := strconv.ParseUint(name, 10, 32)
		if err != nil {
			id, err = strconv.ParseUint(lookup(database, name), 10, 32)
		}
		if err != nil {
			return nil, yr.E("configuration", yr.ParamInvalid, "%s has %q, which this machine does not know; correct it, or give its number", setting, name)
		}
		ids = append(ids, uint32(id))
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// lookup returns the number of a name, or "". A static program reads only the files, and getent knows LDAP too.
func lookup(database, name string) string {
	if u, err := user.Lookup(name); err == nil && database == "passwd" {
		return u.Uid
	}
	if g, err := user.LookupGroup(name); err == nil && database == "group" {
		return g.Gid
	}
	line, _ := exec.Command("getent", "--", database, name).Output()
	if fields := strings.Split(string(line), ":"); len(fields) > 2 {
		return fields[2]
	}
	return ""
}

// The kernel's form of an access control list (linux/posix_acl_xattr.h): a version, then entries in this order.
const (
	aclAttribute = "system.posix_acl_access"
	aclVersion   = 2

	aclOwner, aclUser, aclOwningGroup, aclGroup, aclMask, aclOther = 1, 2, 4, 8, 16, 32
	aclNobody                                                      = math.MaxUint32
)

func (g Guests) none() bool { return len(g.users)+len(g.groups) == 0 }

// canTraverse reports whether the mode of a directory guarantees that every guest can traverse it.
func (g Guests) canTraverse(dir string) bool {
	var st unix.Stat_t
	if g.none() || unix.Stat(dir, &st) != nil || st.Mode&unix.S_IXOTH != 0 {
		return true
	}
	return st.Mode&unix.S_IXGRP != 0 && len(g.users) == 0 && slices.Equal(g.groups, []uint32{st.Gid})
}

// Admit lets the guests connect to a socket.
func (g Guests) Admit(socket string) error { return g.allow(socket, unix.R_OK|unix.W_OK) }

// allow gives the guests rights to path, and others none.
func (g Guests) allow(path string, rights uint16) error {
	if g.none() {
		return nil
	}
	order := binary.LittleEndian
	acl := order.AppendUint32(nil, aclVersion)
	add := func(tag, rights uint16, ids ...uint32) {
		for _, id := range ids {
			acl = order.AppendUint32(order.AppendUint16(order.AppendUint16(acl, tag), rights), id)
		}
	}
	add(aclOwner, unix.R_OK|unix.W_OK|unix.X_OK, aclNobody)
	add(aclUser, rights, g.users...)
	add(aclOwningGroup, 0, aclNobody)
	add(aclGroup, rights, g.groups...)
	add(aclMask, rights, aclNobody)
	add(aclOther, 0, aclNobody)
	err := unix.Setxattr(path, aclAttribute, acl, 0)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return yr.E("admit other users", yr.ParamInvalid,
			"the file system of %s has no access control lists; choose another with --log-dir-prefix or --unix_domain_socket_dir", path)
	}
	return yr.Wrap("admit other users to "+path, yr.ParamInvalid, err)
}
