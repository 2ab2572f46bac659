package keyring

// What a node keeps in its data directory, so that it can connect before it can read the records.

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"yr/pkg/datadir"
	"yr/pkg/disk"
	"yr/pkg/session"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// file is the content of datadir.KeyringFile.
type file struct {
	Key    []byte      `json:"key"` // private, X25519
	Ring   tokens.Ring `json:"tokens"`
	Roster roster      `json:"roster"` // a node that is no master keeps only the masters
}

// readFile returns an empty file if there is none.
func readFile(dir string) (f file, _ error) {
	path := filepath.Join(dir, datadir.KeyringFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err == nil {
		text, err = disk.VerifyChecksum(path, text)
	}
	if err == nil {
		err = json.Unmarshal(text, &f)
	}
	if err != nil {
		return f, yr.E("read the node's credentials", yr.DiskFailed,
			"%v; remove the file %s, and start with the cluster's present token", err, path)
	}
	return f, nil
}

// readOrCreateFile returns a stored file that has a key.
func readOrCreateFile(dir string) (file, error) {
	f, err := readFile(dir)
	_, notDiscarded := os.Stat(filepath.Join(dir, discardFile))
	if err != nil || f.Key != nil && notDiscarded != nil {
		return f, err
	}
	f.Key = make([]byte, 32)
	_, _ = rand.Read(f.Key) // never fails
	if err := f.write(dir); err != nil {
		return f, err
	}
	return f, os.RemoveAll(filepath.Join(dir, discardFile))
}

func (f file) write(dir string) error {
	text := disk.WithChecksum(encode(f))
	path := filepath.Join(dir, datadir.KeyringFile)
	if stored, _ := os.ReadFile(path); bytes.Equal(stored, text) {
		return nil
	}
	return yr.Wrap("store the node's credentials", yr.DiskFailed, session.WriteAtomic(path, text, 0o600))
}

// ringFor returns the tokens of a node that is started with a token. One that a rotation has replaced stands for its
// successor, so that service files need no change.
func (f file) ringFor(token string) tokens.Ring {
	if f.Ring.Knows(token) {
		return f.Ring
	}
	return tokens.Ring{Current: token}
}

// PresentToken returns the token that a node uses if it is started with the given one.
func PresentToken(dir, given string) (string, error) {
	f, err := readFile(dir)
	return f.ringFor(given).Current, err
}

// discardFile is beside a keyring whose key the next start replaces. A running node would write a deleted keyring again.
const discardFile = datadir.KeyringFile + ".discard"

// DiscardKey makes the next start of a data directory join with a new key.
func DiscardKey(dir string) error {
	return session.WriteAtomic(filepath.Join(dir, discardFile), nil, 0o600)
}

// Erase removes the cluster's secrets from the data directory of a node that has left. The node's own key stays, so that
// the cluster recognizes and refuses it.
func Erase(dir string) error {
	f, err := readFile(dir)
	if err == nil {
		err = file{Key: f.Key}.write(dir)
	}
	for _, name := range []string{datadir.TokenFile, datadir.SecretsKeyFile, datadir.TLSDir} {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return yr.Wrap("erase the cluster's secrets", yr.DiskFailed, err)
}

func encode(value any) []byte {
	text, _ := json.Marshal(value) // the types of this package have only plain values
	return text
}
