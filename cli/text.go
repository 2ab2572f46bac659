package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	"golang.org/x/sys/unix"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"

	"yr/cli/attach"
)

// Keeps users' text from acting on the terminal, and from looking like lines of yr's own. Output formats everything with
// sprintf, which takes each argument for a name unless its type says otherwise.

// Message is an argument that may have several lines, such as a reason with a traceback. Further lines are indented.
type Message string

// Lines is an argument whose line breaks are yr's own. The names in it have been through sprintf.
type Lines string

const messageIndent = "\n    "

// escape writes control characters as JSON does, so JSON keeps its value. Line breaks become lineBreak; if that is empty,
// they and tabs are escaped too.
func escape(text, lineBreak string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case r == '\n':
			b.WriteString(cmp.Or(lineBreak, `\n`))
		case r == '\t' && lineBreak == "":
			b.WriteString(`\t`)
		case r != '\t' && isControl(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// isControl also reports the separators of lines, and the characters that reverse the text after them.
func isControl(r rune) bool {
	return unicode.IsControl(r) || r >= '\u2028' && r <= '\u202e' || r >= '\u2066' && r <= '\u2069'
}

// sprintf is fmt.Sprintf with escaped arguments. The format is yr's own.
func sprintf(format string, args ...any) string {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers
	}
	escaped := make([]any, len(args))
	for i, arg := range args {
		escaped[i] = argument{arg}
		if _, mayBeWidth := arg.(int); mayBeWidth {
			escaped[i] = arg
		}
	}
	return fmt.Sprintf(format, escaped...)
}

type argument struct{ value any }

// Format implements fmt.Formatter.
func (a argument) Format(to fmt.State, verb rune) {
	lineBreak := ""
	switch a.value.(type) {
	case Message:
		lineBreak = messageIndent
	case Lines:
		lineBreak = "\n"
	}
	_, _ = io.WriteString(to, escape(fmt.Sprintf(fmt.FormatString(to, verb), a.value), lineBreak))
}

// Relay passes the output of write to Out. A terminal gets no control characters, and a file or a pipe gets the bytes unchanged.
func (o *Output) Relay(write func(io.Writer) error) error {
	if !o.terminal() {
		return write(o.Out)
	}
	w := transform.NewWriter(o.Out, runes.Map(func(r rune) rune {
		if isControl(r) && r != '\n' && r != '\t' && r != '\r' { // progress bars need the last
			return unicode.ReplacementChar
		}
		return r
	}))
	defer w.Close()
	return write(w)
}

func (o *Output) terminal() bool { return isTerminal(o.Out) }

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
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
