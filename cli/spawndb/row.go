package spawndb

// Decrypts and decodes a row. Spawn encrypts the column "data" with the library Cloak.

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"yr/pkg/yr"
)

// KeyVariable holds the key with which Spawn has encrypted the states.
const KeyVariable = "SPAWN_STATESTORE_KEY"

// An encrypted value consists of the header, the nonce, GCM's tag and the ciphertext.
const (
	header               = "\x01\x0aAES.GCM.V1" // a reserved byte, and the cipher's name with its length
	nonceBytes, tagBytes = 16, 16
	associatedData       = "AES256GCM"
)

const maxState = 8 << 20 // actors.MaxValue, which the client's build cannot import

// ErrNotDecrypted means that a row was encrypted with another key or is damaged. GCM cannot tell those cases apart.
var ErrNotDecrypted = errors.New(KeyVariable + " does not decrypt it, so it is damaged or has another key")

// Key decrypts states.
type Key struct{ gcm cipher.AEAD }

// ParseKey reads the value of KeyVariable.
func ParseKey(text string) (Key, error) {
	secret, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil || len(secret) != 32 {
		return Key{}, invalid("%s must be the key of Spawn's proxy, which is 32 bytes in base64", KeyVariable)
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return Key{}, err
	}
	gcm, err := cipher.NewGCMWithNonceSize(block, nonceBytes)
	return Key{gcm}, err
}

func (k Key) decrypt(value []byte) ([]byte, error) {
	rest, found := bytes.CutPrefix(value, []byte(header))
	if !found || len(rest) < nonceBytes+tagBytes {
		return nil, errors.New("its column data is damaged, or does not have the format AES.GCM.V1")
	}
	nonce, tag, text := rest[:nonceBytes], rest[nonceBytes:nonceBytes+tagBytes], rest[nonceBytes+tagBytes:]
	plain, err := k.gcm.Open(nil, nonce, slices.Concat(text, tag), []byte(associatedData))
	if err != nil {
		return nil, ErrNotDecrypted
	}
	return plain, nil
}

// Row is a row of the table. It does not name the parent of an unnamed actor.
type Row struct {
	ID    int64 // a hash that includes the parent and varies between versions of Spawn, so an actor may have several rows
	Actor yr.Actor

	key        Key
	dataType   string
	tags, data []byte
}

// Encrypted is false for a state without bytes, which Spawn may store as NULL.
func (r Row) Encrypted() bool { return len(r.data) > 0 }

// State decrypts and checks the row. An error says what is wrong with the row.
func (r Row) State() (s yr.ImportedState, err error) {
	s.Actor, s.Type = r.Actor, r.dataType
	if r.Encrypted() {
		if s.Data, err = r.key.decrypt(r.data); err != nil {
			return s, err
		}
	}
	switch {
	case len(s.Data) > maxState:
		return s, fmt.Errorf("its state has %d bytes, and at most %d are possible", len(s.Data), maxState)
	case s.Type == "":
		return s, errors.New("its column data_type is empty")
	case !utf8.ValidString(r.Actor.String()): // JSON would turn it into another name
		return s, errors.New("its name is not in UTF-8")
	case len(r.tags) > 0 && json.Unmarshal(r.tags, &s.Tags) != nil:
		return s, errors.New("its column tags is no JSON object of strings")
	}
	return s, nil
}
