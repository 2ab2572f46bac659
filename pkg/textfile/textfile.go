// Package textfile reads the files that people write with an editor or a shell, as UTF-8.
//
// Notepad puts a byte order mark in front of UTF-8, and PowerShell's > writes UTF-16.
package textfile

import (
	"bytes"
	"errors"
	"fmt"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// ErrEncoding is the error of a file with NUL bytes, such as UTF-16 without a byte order mark.
var ErrEncoding = errors.New("is neither UTF-8 nor UTF-16 with a byte order mark; save the file as UTF-8")

// Read is os.ReadFile and Decode, for a file of up to MaxBytes.
func Read(path string) ([]byte, error) { return ReadUpTo(path, MaxBytes) }

// Decode obeys and removes a byte order mark of UTF-8, UTF-16 or UTF-32. Without a mark the bytes stay,
// so that comments may be in any encoding. Line ends stay too. name is for the error.
func Decode(name string, raw []byte) ([]byte, error) {
	decoder := unicode.BOMOverride(transform.Nop)
	if bytes.HasPrefix(raw, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(raw, []byte("\x00\x00\xfe\xff")) {
		decoder = utf32.UTF32(utf32.BigEndian, utf32.ExpectBOM).NewDecoder()
	}
	text, _, err := transform.Bytes(decoder, raw)
	if err != nil || bytes.IndexByte(text, 0) >= 0 {
		return nil, fmt.Errorf("%s %w", name, ErrEncoding)
	}
	return text, nil
}
