package config

import (
	"net/netip"
	"path/filepath"
	"slices"
	"time"
)

// Limits says how cgroups limit workers.
type Limits struct {
	Cgroups             bool
	EnforceReservations bool
	MaxProcesses        int64
}

// Containers says how workers run in images.
type Containers struct {
	Runtimes         []string // that workers may use; the first that is installed is the default
	DefaultImage     string
	DefaultUser      string       // replaces the USER of images
	Subnet           netip.Prefix // of each container's network; the zero value: chosen by the node's routes
	IsolateTenants   bool
	HostDirs         []string // that containers may mount, and that may hold OCI archives
	WritableDirs     []string // that containers may also write to
	OwnNewDirs       bool     // without root, the directories that the node creates there stay its user's
	NoNewPrivileges  string   // "auto", "always" or "never"
	SandboxRetention time.Duration
	DiskMB           int64
	CacheBytes       int64
	MaxImageBytes    int64

	StoreIdleSandboxes  bool  // an idle pause stores a copy in the records
	MaxStoredImageBytes int64 // of an image that is stored with such copies
}

// ForbidsNewPrivileges reports whether setuid programs, such as sudo, gain no rights in a container.
func (c *Containers) ForbidsNewPrivileges(runsAsRoot bool) bool {
	return c.NoNewPrivileges == "always" || c.NoNewPrivileges != "never" && runsAsRoot
}

func (r *reader) limits() Limits {
	return Limits{
		Cgroups:             r.truth("values", "limits", "cgroups"),
		EnforceReservations: r.truth("values", "limits", "enforce_reservations"),
		MaxProcesses:        int64(r.atLeast(0, "values", "limits", "max_processes")),
	}
}

func (r *reader) containers() Containers {
	key := func(name string) []string { return []string{"values", "containers", name} }
	c := Containers{
		Runtimes:         r.texts(key("runtimes")...),
		DefaultImage:     r.text(key("default_image")...),
		DefaultUser:      r.text(key("default_user")...),
		IsolateTenants:   r.truth(key("isolate_tenants")...),
		HostDirs:         r.texts(key("host_dirs")...),
		WritableDirs:     r.texts(key("writable_dirs")...),
		OwnNewDirs:       r.truth(key("own_new_dirs")...),
		NoNewPrivileges:  r.text(key("no_new_privileges")...),
		SandboxRetention: time.Duration(min(r.atLeast(0, key("sandbox_retention_hours")...), 1e5)) * time.Hour,
		DiskMB:           int64(r.atLeast(0, key("disk_mb")...)),
		CacheBytes:       int64(r.atLeast(0, key("cache_mb")...)) << 20,
		MaxImageBytes:    int64(r.atLeast(1, key("max_image_mb")...)) << 20,
	}
	c.StoreIdleSandboxes = r.truth(key("store_idle_sandboxes")...)
	c.MaxStoredImageBytes = int64(r.atLeast(0, key("max_stored_image_mb")...)) << 20
	if r.truth(key("delete_idle_sandboxes")...) {
		c.SandboxRetention = time.Nanosecond // the shortest retention, since 0 means no limit
	}
	if text := r.text(key("subnet")...); text != "" {
		c.Subnet, _ = netip.ParsePrefix(text)
		if !c.Subnet.Addr().Is4() || c.Subnet.Bits() != 24 || c.Subnet != c.Subnet.Masked() {
			r.fail(wrong(key("subnet"), text, "an IPv4 subnet of 256 addresses, such as 10.99.0.0/24"))
		}
	}
	if !slices.Contains([]string{"auto", "always", "never"}, c.NoNewPrivileges) {
		r.fail(wrong(key("no_new_privileges"), c.NoNewPrivileges, "auto, always or never"))
	}
	for _, name := range c.Runtimes {
		if !slices.Contains([]string{"runc", "crun", "runsc"}, name) {
			r.fail(wrong(key("runtimes"), name, "runc, crun or runsc"))
		}
	}
	for _, dir := range c.HostDirs {
		if !filepath.IsAbs(dir) {
			r.fail(wrong(key("host_dirs"), dir, "an absolute path"))
		}
	}
	for _, dir := range c.WritableDirs {
		if !filepath.IsAbs(dir) || slices.ContainsFunc(c.HostDirs, func(other string) bool { return overlap(dir, other) }) {
			r.fail(wrong(key("writable_dirs"), dir, "an absolute path apart from host_dirs, whose code and images containers must not change"))
		}
	}
	if c.IsolateTenants && r.truth("values", "insecure") {
		r.fail(wrong(key("isolate_tenants"), "true", "false, because values.insecure lets everybody act as any tenant"))
	}
	return c
}

// overlap reports whether one of two directories is within the other.
func overlap(a, b string) bool {
	for _, dir := range []*string{&a, &b} {
		if resolved, err := filepath.EvalSymlinks(*dir); err == nil {
			*dir = resolved
		}
	}
	down, _ := filepath.Rel(a, b)
	up, _ := filepath.Rel(b, a)
	return filepath.IsLocal(down) || filepath.IsLocal(up)
}
