package secondlevel

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"yr/pkg/yr"
)

// longest is how long a folded name is at most: file systems take 255 bytes.
const longest = 200

// fold makes a name that every file system, URL and S3-compatible store takes as it
// is, and that no other key has: letters, digits, '-', '_' and '.' stand for
// themselves, other bytes are '~' and two digits. Of a long one the end is its SHA-256.
func fold(name string) string {
	var b strings.Builder
	for i := range len(name) {
		switch c := name[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '-', c == '_', c == '.' && i > 0:
			b.WriteByte(c)
		default:
			fmt.Fprintf(&b, "~%02x", c)
		}
	}
	if b.Len() <= longest {
		return b.String()
	}
	sum := sha256.Sum256([]byte(name))
	return b.String()[:beforeHash] + "~~" + hex.EncodeToString(sum[:16])
}

// beforeHash is how much of a long folded name stands before its hash.
const beforeHash = longest - 2 - 2*16

// foldPrefix returns the beginning of the folded names of all keys with a prefix.
func foldPrefix(prefix string) string {
	folded := fold(prefix)
	return folded[:min(len(folded), beforeHash)]
}

// onlyWith limits the visitor of a listing to a prefix, which may be longer than its folded form shows.
func onlyWith(prefix string, f func(Key, Meta) error) func(Key, Meta) error {
	return func(k Key, m Meta) error {
		if !strings.HasPrefix(k.Name, prefix) {
			return nil
		}
		return f(k, m)
	}
}

func slotName(slot yr.Slot) string { return fmt.Sprintf("%03x", uint16(slot)) }

// parseSlot is the inverse of slotName.
func parseSlot(name string) (slot yr.Slot, ok bool) {
	n, err := strconv.ParseUint(name, 16, 16)
	slot = yr.Slot(n)
	return slot, err == nil && slot < yr.Slots && slotName(slot) == name
}

func versionName(version uint64) string { return fmt.Sprintf("%016x", version) }

// parseVersion is the inverse of versionName; ok is false for what is no version.
func parseVersion(name string) (version uint64, ok bool) {
	version, err := strconv.ParseUint(name, 16, 64)
	return version, err == nil && versionName(version) == name
}
