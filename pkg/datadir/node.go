package datadir

// The files that say which node a data directory belongs to, and which cluster.

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"yr/pkg/disk"
	"yr/pkg/edition"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// Entries of a data directory that several packages use.
const (
	NameFile       = "node_id"
	IdentityFile   = "identity"
	MembershipFile = "membership"
	SecretsKeyFile = "secrets.key"
	TokenFile      = "token"
	KeyringFile    = "keyring"
	TLSDir         = "tls"
	RegistryDir    = "etcd"
	RecordsDir     = "records"
	RestoredDir    = "restored" // the encrypted lasting folders of a backup, until a start has unpacked them
	StreamsDir     = "streams"
	CodeDir        = "code"
)

// IdentityPrefix begins the identities that were made since clusters have areas of their own on the second level.
const IdentityPrefix = "v2-"

// Identity returns the random ID of a data directory, and creates it on the first call.
func Identity(dir string) (string, error) {
	identity, err := readChecked(dir, IdentityFile, func(m Membership) string { return m.Identity })
	if identity != "" || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return identity, err
	}
	return NewIdentity(dir, IdentityPrefix)
}

// Name returns the stored name of the node. Its error is fs.ErrNotExist if there is none.
func Name(dir string) (string, error) {
	return readChecked(dir, NameFile, func(m Membership) string { return string(m.Node) })
}

// readChecked reads a file of plain text, and repairs it from its copy in the membership, which has a checksum.
func readChecked(dir, name string, copyIn func(Membership) string) (string, error) {
	path := filepath.Join(dir, name)
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	m, err := ReadMembership(dir)
	value := strings.TrimSpace(string(text))
	if want := copyIn(m); want != "" && want != value {
		return want, session.WriteAtomic(path, []byte(want), 0o600)
	}
	return value, err
}

// NewIdentity replaces the identity of a data directory.
func NewIdentity(dir, prefix string) (string, error) {
	var raw [16]byte
	_, _ = rand.Read(raw[:]) // never fails on Linux
	identity := prefix + hex.EncodeToString(raw[:])
	return identity, session.WriteAtomic(filepath.Join(dir, IdentityFile), []byte(identity+"\n"), 0o600)
}

// Membership is what a node remembers of its cluster between starts. All fields are empty in a new data directory.
type Membership struct {
	Cluster yr.ClusterID `json:"cluster,omitempty"`

	// Node, Identity, Tag and the SHA-256 of the token are those with which the node last joined.
	Node     yr.Node `json:"node,omitempty"`
	Identity string  `json:"identity,omitempty"`
	Tag      string  `json:"tag,omitempty"`
	Token    string  `json:"token_sha256,omitempty"`

	// Address is this master's last address, and Masters holds the last addresses of the other masters.
	Address string   `json:"address,omitempty"`
	Masters []string `json:"masters,omitempty"`

	// Edition is the cluster's when the node last ran. TLS says that the node then had certificates from the token, in
	// an edition with the rule tls, so that the next start needs no option for them.
	Edition edition.Edition `json:"edition,omitempty"`
	TLS     bool            `json:"tls,omitempty"`

	// Unfinished names the command, "restore" or "recover", that is changing the directory or was interrupted.
	Unfinished string `json:"unfinished,omitempty"`
	// NewCluster says that the next start makes a new cluster of the registry and records in the directory.
	NewCluster bool `json:"new_cluster,omitempty"`
	// Backup identifies the backup that was restored here.
	Backup string `json:"backup,omitempty"`

	// DamagedPart is RegistryDir or RecordsDir if the next daemon is to replace that part, and Damage says why.
	DamagedPart string `json:"damaged_part,omitempty"`
	Damage      string `json:"damage,omitempty"`
}

// ReadMembership reads MembershipFile.
func ReadMembership(dir string) (m Membership, err error) {
	path := filepath.Join(dir, MembershipFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err == nil {
		text, err = disk.VerifyChecksum(path, text)
	}
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	if err != nil {
		return m, yr.E("read the node's membership", yr.DiskFailed, "%v; remove the file, and the node learns its cluster's ID again", err)
	}
	return m, nil
}

// Write replaces MembershipFile atomically.
func (m Membership) Write(dir string) error {
	text, err := json.Marshal(m)
	if err == nil {
		err = session.WriteAtomic(filepath.Join(dir, MembershipFile), disk.WithChecksum(text), 0o600)
	}
	return yr.Wrap("write "+MembershipFile, yr.DiskFailed, err)
}

// SetAside moves entries of a data directory, in their order, into a new directory inside it, and returns its path.
// The path is empty if none of the entries exists.
func SetAside(dir string, names ...string) (aside string, err error) {
	for _, name := range names {
		if !exists(filepath.Join(dir, name)) {
			continue
		}
		if aside == "" {
			if aside, err = os.MkdirTemp(dir, AsidePrefix+time.Now().UTC().Format("20060102T150405Z-")); err != nil {
				return "", err
			}
		}
		from, to := filepath.Join(dir, name), filepath.Join(aside, name)
		err := errors.Join(disk.MakeDir(filepath.Dir(to)), os.Rename(from, to))
		if err := errors.Join(err, disk.SyncDir(filepath.Dir(to)), disk.SyncDir(filepath.Dir(from))); err != nil {
			return aside, err
		}
	}
	return aside, nil
}

// AsidePrefix begins the names of the directories that SetAside makes.
const AsidePrefix = "old-"

// DropCaches removes an agent's copies of what its cluster stores.
func DropCaches(dir string) error {
	return errors.Join(os.RemoveAll(filepath.Join(dir, CodeDir)), os.RemoveAll(filepath.Join(dir, SecretsKeyFile)))
}

// ResetNode resets a locked data directory for a new node in no cluster. It keeps the token and the files of services,
// which the previous release can open too.
// It returns where the former node's state is now.
func ResetNode(dir string) (aside string, err error) {
	aside, err = SetAside(dir, RegistryDir, RecordsDir, RestoredDir, StreamsDir, filepath.Base(session.RestoreFile(dir)),
		SecretsKeyFile, KeyringFile, MembershipFile, NameFile, IdentityFile, VersionFile)
	return aside, yr.Wrap("reset the node", yr.DiskFailed, errors.Join(err, DropCaches(dir)))
}
