package session

// Where the sockets of tenants' workers are.

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"yr/pkg/yr"
)

// tenantDirLength is the length of the name of a tenant's directory of sockets.
const tenantDirLength = 16

// TenantSocketDir has the yr.sock and the api.sock of a tenant's plain workers.
func (d Dir) TenantSocketDir(tenant yr.Tenant) string {
	sum := sha256.Sum256([]byte(tenant))
	return filepath.Join(d.tenantSockets(), hex.EncodeToString(sum[:])[:tenantDirLength])
}

// tenantSockets is the parent of every TenantSocketDir.
func (d Dir) tenantSockets() string {
	dir := filepath.Join(d.SocketDir(), "t")
	if len(dir)+tenantDirLength+len("//api.sock") <= maxSocketPath {
		return dir
	}
	sum := sha256.Sum256([]byte(d.Path))
	return fmt.Sprintf("/tmp/yr-%d-%x-t", os.Getuid(), sum[:4])
}

// MakeTenantSocketDir creates TenantSocketDir. Its parent is private, so a tenant's user reaches it only through a mount.
func (d Dir) MakeTenantSocketDir(tenant yr.Tenant) error {
	parent := d.tenantSockets()
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	if err := OwnDir(parent); err != nil {
		return err
	}
	dir := d.TenantSocketDir(tenant)
	return errors.Join(os.MkdirAll(dir, publicDir), os.Chmod(dir, publicDir)) //nolint:gosec // see publicDir
}
