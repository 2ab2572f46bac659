package cli

import (
	"io"
	"os"
	"strings"
	"unicode"

	"golang.org/x/sys/unix"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"

	"yr/cli/attach"
)

// Sanitizes untrusted text, so that the terminal does not interpret its control sequences.

// Plain replaces the control characters of a text, except for white space.
func Plain(text string) string { return strings.Map(plainRune, text) }

func plainRune(r rune) rune {
	if unicode.IsControl(r) && r != '\n' && r != '\t' {
		return unicode.ReplacementChar
	}
	return r
}

// Relay passes the output of write to Out. A terminal gets Plain text, and a file or a pipe gets the bytes unchanged.
func (o *Output) Relay(write func(io.Writer) error) error {
	if !o.terminal() {
		return write(o.Out)
	}
	w := transform.NewWriter(o.Out, runes.Map(func(r rune) rune {
		if r == '\r' { // progress bars need it
			return r
		}
		return plainRune(r)
	}))
	defer w.Close()
	return write(w)
}

func (o *Output) terminal() bool {
	f, ok := o.Out.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetTermios(int(f.Fd()), attach.GetTermios)
	return err == nil
}

// brief shortens a text to one line for a table cell.
func brief(text string, maxLength int) string {
	letters := []rune(strings.Join(strings.Fields(text), " "))
	if len(letters) > maxLength {
		return string(letters[:maxLength-3]) + "..."
	}
	return string(letters)
}
