//go:build linux && !client

package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/keyring"
	"yr/pkg/session"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// resolveIdentity makes a node the same node, with the same token, whenever it starts on the same data directory. The
// configuration wins, but replaces what is stored only after a successful start (keepIdentity). Only the first master
// of a cluster makes a token.
func resolveIdentity(ctx context.Context, s *config.Settings) error {
	if _, err := datadir.Name(s.DataDir); err != nil && !errors.Is(err, fs.ErrNotExist) { // it repairs a damaged name
		return err
	}
	name, err := readStored(namePath(s), s.NodeIDChosen, "set values.node_id")
	if err != nil {
		return err
	}
	token, err := readStored(tokenPath(s), s.Token != "", "give the cluster's token with --token-file FILE")
	if err != nil {
		return err
	}
	if name != "" && !s.NodeIDChosen {
		s.NodeID = yr.Node(name)
	}
	s.Label()
	if token == "\ufeff"+s.Token { // released versions took a token file's byte order mark for a part of the token
		s.Token = token
	}
	s.Token = cmp.Or(s.Token, token)
	byEdition := editionAsksForTLS(ctx, s)
	s.TLSFromToken = s.TLSFromToken || byEdition
	if s.Token == "" && len(s.Join) == 0 && len(s.Masters) == 0 {
		s.Token, s.TokenIsNew = newToken(), true
		if s.TLSFromToken {
			s.Token = certs.TokenPrefix + s.Token
		}
	}
	if err := needToken(s); err != nil {
		return err
	}
	if s.TLSFromToken || certs.RequiresTLS(s.Token) { // before a short token is stored
		if err := certs.CheckToken(s.Token); err != nil && byEdition {
			return fmt.Errorf("%w\nThe edition turns TLS on; --tls=false starts without it", err)
		} else if err != nil {
			return err
		}
	}
	if name == "" {
		err = store(namePath(s), string(s.NodeID), 0o644)
	}
	if token == "" && len(s.Join) == 0 { // the token of a node that joins may be wrong
		err = errors.Join(err, store(tokenPath(s), s.Token, 0o600))
	}
	return err
}

// keepIdentity lets the next start find the name and the token with which this one has succeeded.
func keepIdentity(s *config.Settings) error {
	token, err := keyring.PresentToken(s.DataDir, s.Token)
	if err != nil {
		return err
	}
	return errors.Join(store(namePath(s), string(s.NodeID), 0o644), store(tokenPath(s), token, 0o600))
}

func namePath(s *config.Settings) string  { return filepath.Join(s.DataDir, datadir.NameFile) }
func tokenPath(s *config.Settings) string { return filepath.Join(s.DataDir, datadir.TokenFile) }

// readStored returns "" for a file that does not exist. An empty file is an error, unless the configuration has the value.
func readStored(path string, configured bool, advice string) (string, error) {
	text, err := textfile.ReadRaw(path, textfile.MaxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	value := strings.TrimSpace(string(text))
	if err == nil && value == "" && !configured {
		return "", yr.E("start", yr.ParamInvalid, "%s is empty; put its contents back, or %s", path, advice)
	}
	return value, err
}

// store writes a file unless it has that value.
func store(path, value string, mode os.FileMode) error {
	if text, err := textfile.ReadRaw(path, textfile.MaxBytes); err == nil && strings.TrimSpace(string(text)) == value {
		return os.Chmod(path, mode)
	}
	return session.WriteAtomic(path, []byte(value), mode)
}

// newToken returns 128 random bits.
func newToken() string {
	var raw [16]byte
	_, _ = rand.Read(raw[:]) // never fails on Linux
	return hex.EncodeToString(raw[:])
}
