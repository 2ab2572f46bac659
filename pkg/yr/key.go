package yr

import (
	"fmt"
	"strings"
)

// What programs may say about a key and its value. A key is a name that a tenant
// chose; a value can be bound to it again and again. The numbers are those of
// openYuanrong's data system, whose programs compare them.

// WriteMode says what else happens to a value when it is written, and what may
// happen to it when memory is short.
type WriteMode uint8

// The write modes. The second level is storage that outlives all nodes.
const (
	MemoryOnly     WriteMode = 0 // NONE_L2_CACHE: kept until it is deleted
	WriteThrough   WriteMode = 1 // the second level has it before the write is answered
	WriteBack      WriteMode = 2 // the second level has it soon after
	MemoryEvict    WriteMode = 3 // NONE_L2_CACHE_EVICT: the key may end when memory is short
	WriteBackEvict WriteMode = 4 // the second level has it soon after; the key may end before
)

// The three promises, for values of any size. A node stores a Durable key as WriteThrough, and one of a Cache as
// MemoryEvict. Unlike those, a promise is always Causal, and is refused by a cluster that cannot keep it.
const (
	Replicated WriteMode = 5 // in the memory of two nodes; after a loss, calls fail with KeyLost
	Durable    WriteMode = 6 // every change is on disk before anybody can see it
	Cache      WriteMode = 7 // may be missing at any time, and is never outdated
)

// IsPromise reports whether a mode is Replicated, Durable or Cache.
func (m WriteMode) IsPromise() bool { return m >= Replicated && m <= Cache }

// IsPinned reports whether the values of a mode are never evicted.
func (m WriteMode) IsPinned() bool { return m == MemoryOnly || m == Replicated }

// writeModes are the names of the modes. The first five are those of openYuanrong.
var writeModes = [...]string{
	"NONE_L2_CACHE", "WRITE_THROUGH_L2_CACHE", "WRITE_BACK_L2_CACHE", "NONE_L2_CACHE_EVICT", "WRITE_BACK_L2_CACHE_EVICT",
	"REPLICATED", "DURABLE", "CACHE",
}

func (m WriteMode) String() string {
	if int(m) < len(writeModes) {
		return writeModes[m]
	}
	return fmt.Sprintf("MODE_%d", m)
}

// ParseWriteMode reads the name of a write mode; _L2_CACHE may be left out.
func ParseWriteMode(name string) (WriteMode, error) {
	for i, full := range writeModes {
		if strings.EqualFold(name, full) || strings.EqualFold(name, strings.Replace(full, "_L2_CACHE", "", 1)) {
			return WriteMode(i), nil
		}
	}
	return 0, E("write mode", ParamInvalid, "%q is none of %s", name, strings.Join(writeModes[:], ", "))
}

// Existence says for which keys a write is meant.
type Existence uint8

// A write is for any key, or for keys that do not exist (NX).
const (
	AnyKey Existence = 0
	NewKey Existence = 1
)

// Consistency says what a write waits for.
type Consistency uint8

// PRAM: readers see the writes of one writer in order. Causal: whoever hears that a
// write was answered reads it, or a newer one, on every node.
const (
	PRAM   Consistency = 0
	Causal Consistency = 1
)

func (c Consistency) String() string {
	if c == PRAM {
		return "PRAM"
	}
	return "CAUSAL"
}

// DataSystemStatus is the status number of the data system that a code of keys
// stands for; ok is false for every other code.
func (c Code) DataSystemStatus() (status int32, ok bool) {
	return int32(c - 420000), c >= 420000 && c < 430000
}

// The limits of keys.
const (
	MaxKey        = 1024
	MaxKeys       = 10_000  // of one request
	MaxKeysExists = 100_000 // of one that only asks which exist
)

// keyLetters are the characters of a key: those of the data system, and '~', '/'
// and '&', which yr.kv_write of Python programs allows. '$' is not among them: it
// ends the tenant in names that hold both.
var keyLetters = func() (set [256]bool) {
	for c := range set {
		set[c] = c < 0x80 && alphanumeric(byte(c))
	}
	for _, c := range []byte("~.-/_!@#%^&*()+=:;") {
		set[c] = true
	}
	return set
}()

// CheckKey says what is wrong with the name of a key; nil if nothing is.
//
// hot: every key of every request.
func CheckKey(key []byte) error {
	if len(key) == 0 {
		return E("key", ParamInvalid, "The objectKey should not be empty.")
	}
	if len(key) > MaxKey {
		return E("key "+fmt.Sprintf("%.40q...", key), ParamInvalid, "it has %d bytes; a key has at most %d", len(key), MaxKey)
	}
	for _, c := range key {
		if !keyLetters[c] {
			return E(fmt.Sprintf("key %q", key), ParamInvalid, "it holds %q; a key is made of letters, digits and ~.-/_!@#%%^&*()+=:;", c)
		}
	}
	return nil
}
