package disk

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"yr/pkg/yr"
)

// ErrDamaged matches every DamageError, and gives it its public code.
var ErrDamaged = yr.E("read", yr.DiskFailed, "stored bytes are damaged")

// DamageError says that a file does not hold what was written to it.
type DamageError struct {
	Path    string
	Problem string
}

// Damaged returns a DamageError.
func Damaged(path, format string, args ...any) error {
	return &DamageError{Path: path, Problem: fmt.Sprintf(format, args...)}
}

func (e *DamageError) Error() string { return e.Path + " is damaged: " + e.Problem }

// Unwrap returns ErrDamaged.
func (e *DamageError) Unwrap() error { return ErrDamaged }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// FileChecksum returns the CRC-32C of a file's contents.
func FileChecksum(path string) (uint32, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	sum := crc32.New(castagnoli)
	_, err = io.Copy(sum, f)
	return sum.Sum32(), err
}

// WithChecksum returns one line of text, followed by a line with its CRC-32C.
func WithChecksum(line []byte) []byte {
	return fmt.Appendf(nil, "%s\ncrc32c %08x\n", line, crc32.Checksum(line, castagnoli))
}

// VerifyChecksum returns the line that WithChecksum was given. Its error names path.
func VerifyChecksum(path string, contents []byte) ([]byte, error) {
	line, _, _ := bytes.Cut(contents, []byte("\n"))
	if !bytes.Equal(contents, WithChecksum(line)) {
		return nil, Damaged(path, "its checksum does not match")
	}
	return line, nil
}
