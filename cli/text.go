package cli

import (
	"io"
	"os"
	"strings"
	"unicode"

	"golang.org/x/sys/unix"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"
)

// What others wrote is shown, and not obeyed by the terminal.

// Plain replaces the control characters of a text, but for those that lay it out.
func Plain(text string) string { return strings.Map(plainRune, text) }

func plainRune(r rune) rune {
	if unicode.IsControl(r) && r != '\n' && r != '\t' {
		return unicode.ReplacementChar
	}
	return r
}

// Relay has write send its bytes to Out: to a file or a pipe as they are, to a terminal as Plain text.
func (o *Output) Relay(write func(io.Writer) error) error {
	if !o.terminal() {
		return write(o.Out)
	}
	w := transform.NewWriter(o.Out, runes.Map(func(r rune) rune {
		if r == '\r' { // of a progress bar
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
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}

// brief is the beginning of a text, on one line, for a cell of a table.
func brief(text string, most int) string {
	letters := []rune(strings.Join(strings.Fields(text), " "))
	if len(letters) > most {
		return string(letters[:most-3]) + "..."
	}
	return string(letters)
}
