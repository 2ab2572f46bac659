package backupset

// A stored chunk is a zstd frame that is encrypted with AES-256-GCM, nonce first, and then a CRC-32 of its name and of
// those bytes. Its name is a keyed digest, so names do not show whether a backup has a known file.

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"io"
	"regexp"

	"yr/pkg/chunking"
)

// Each chunk is a file or an object, so chunks are eight times as large as those of sandboxes.
var (
	sizes     = chunking.Sizes{Min: 256 << 10, Max: 1536 << 10, CutBits: 18}
	chunkName = regexp.MustCompile(`^[0-9a-f]{32}$`)
)

// KeyPurpose is the purpose for which a Key is derived from the key of the records.
const KeyPurpose = "lasting folders"

// Key is a secret of the cluster.
type Key []byte

func (k Key) digest(purpose string, data []byte) []byte {
	mac := hmac.New(sha256.New, k)
	mac.Write([]byte(purpose + "\x00"))
	mac.Write(data)
	return mac.Sum(nil)
}

// ID identifies a key. It is also the salt of segments, so that none is reused after the key was replaced.
func (k Key) ID() string { return hex.EncodeToString(k.digest("id", nil)[:16]) }

func (k Key) cipher(name string) cipher.AEAD {
	block, _ := aes.NewCipher(k.digest("cipher", []byte(name))) // the length is right
	aead, _ := cipher.NewGCMWithRandomNonce(block)              // the block is of AES
	return aead
}

func checksum(name string, encrypted []byte) []byte {
	return binary.BigEndian.AppendUint32(nil, crc32.Update(crc32.ChecksumIEEE([]byte(name)), crc32.IEEETable, encrypted))
}

// PutChunk stores a chunk.
type PutChunk func(name string, stored []byte) error

// Split returns the names of a segment's chunks. It stores those that are not in present, and adds them there.
func (k Key) Split(segment io.Reader, present map[string]bool, put PutChunk) (names []string, _ error) {
	scanner := sizes.Scan(segment)
	for scanner.Scan() {
		name := hex.EncodeToString(k.digest("name", scanner.Bytes())[:16])
		names = append(names, name)
		if present[name] {
			continue
		}
		frame := chunking.Compress(scanner.Bytes())
		encrypted := k.cipher(name).Seal(nil, nil, frame, nil) //nolint:gosec // this cipher draws its own nonce
		if err := put(name, append(encrypted, checksum(name, encrypted)...)); err != nil {
			return nil, err
		}
		present[name] = true
	}
	return names, scanner.Err()
}

// ReadChunk reads a stored chunk, and checks its name and its checksum.
func ReadChunk(name string, r io.Reader) ([]byte, error) {
	buffer := bytes.NewBuffer(make([]byte, 0, sizes.Max/2))
	if _, err := buffer.ReadFrom(io.LimitReader(r, 2*int64(sizes.Max))); err != nil {
		return nil, err
	}
	stored, end := buffer.Bytes(), buffer.Len()-crc32.Size
	if !chunkName.MatchString(name) || end < 0 || !bytes.Equal(stored[end:], checksum(name, stored[:end])) {
		return nil, fmt.Errorf("chunk %s is damaged", name)
	}
	return stored, nil
}

// guardName is the name of the chunk that GuardChunk returns.
const guardName = "00000000000000000000000000000000"

// GuardChunk returns a chunk that no application needs, and that stays in the archive also in a Set.
func GuardChunk() (name string, stored []byte) { return guardName, checksum(guardName, nil) }

// joined reads the decrypted content of chunks.
type joined struct {
	from  ChunkSource
	names []string // the chunks that are not read yet
	keys  []Key

	current bytes.Reader
}

func (j *joined) Read(p []byte) (int, error) {
	if j.current.Len() == 0 && len(j.names) > 0 {
		content, err := j.decrypt(j.names[0])
		if err != nil {
			return 0, err
		}
		j.names = j.names[1:]
		j.current.Reset(content)
	}
	return j.current.Read(p)
}

func (j *joined) decrypt(name string) ([]byte, error) {
	stored, err := j.from.ReadChunk(name)
	if err != nil {
		return nil, err
	}
	for _, k := range j.keys {
		if frame, err := k.cipher(name).Open(nil, nil, stored[:len(stored)-crc32.Size], nil); err == nil {
			return chunking.Decompress(frame)
		}
	}
	return nil, fmt.Errorf("chunk %s was altered, or encrypted by another cluster", name)
}
