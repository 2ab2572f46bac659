package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
)

// Output is where a command writes: tables and sentences for people, or one JSON
// value for scripts. Warnings go to Err in either case. Its methods escape their arguments, as text.go says.
type Output struct {
	Out, Err io.Writer
	JSON     bool
	Verbose  bool

	warnedOfPlainToken bool
}

// Value prints v as JSON if scripts asked, else calls human.
func (o *Output) Value(v any, human func()) error {
	if !o.JSON {
		human()
		return nil
	}
	var encoded strings.Builder
	enc := json.NewEncoder(&encoded)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return err
	}
	_, err := io.WriteString(o.Out, sprintf("%s", Lines(encoded.String())))
	return err
}

// Printf writes for people; with -o json it writes nothing.
func (o *Output) Printf(format string, args ...any) {
	if !o.JSON {
		_, _ = io.WriteString(o.Out, sprintf(format, args...))
	}
}

// Notef is Printf to Err, also with -o json.
func (o *Output) Notef(format string, args ...any) {
	_, _ = io.WriteString(o.Err, sprintf(format, args...))
}

// Messagef writes a message with its line break to Err. On a terminal its further lines are indented, because a name in
// it may have begun them.
func (o *Output) Messagef(format string, args ...any) {
	if message := fmt.Sprintf(format, args...); isTerminal(o.Err) {
		o.Notef("%s\n", Message(message))
	} else {
		o.Notef("%s\n", Lines(message))
	}
}

// Warnf writes a warning.
func (o *Output) Warnf(format string, args ...any) {
	o.Messagef("warning: %s", fmt.Sprintf(format, args...))
}

// Debugf writes what only -v shows.
func (o *Output) Debugf(format string, args ...any) {
	if o.Verbose {
		o.Messagef(format, args...)
	}
}

// Table prints rows under a header; states are coloured on a terminal.
func (o *Output) Table(header []any, rows [][]any) {
	if len(rows) == 0 {
		_, _ = fmt.Fprintln(o.Out, "nothing to show")
		return
	}
	t := table.NewWriter()
	t.SetOutputMirror(o.Out)
	style := table.StyleLight
	style.Format.Header = text.FormatDefault
	style.Options = table.OptionsNoBordersAndSeparators
	style.Box.PaddingLeft = ""
	style.Box.PaddingRight = "  "
	t.SetStyle(style)
	t.SuppressTrailingSpaces()
	t.AppendHeader(header)
	for _, r := range rows {
		for i := range r {
			r[i] = o.paint(r[i])
		}
		t.AppendRow(r)
	}
	t.Render()
}

// stateColors says how much attention a state wants.
var stateColors = map[string]text.Color{
	"RUNNING": text.FgGreen, "running": text.FgGreen, "ready": text.FgGreen, "READY": text.FgGreen,
	"STOPPED": text.FgRed, "fatal": text.FgRed, "failed": text.FgRed, "lost": text.FgRed, "schedule_failed": text.FgRed,
	"unreachable": text.FgRed, "stalled": text.FgRed, "degraded": text.FgRed,
	"queued": text.FgYellow, "waiting": text.FgYellow, "pending": text.FgYellow, "scheduling": text.FgYellow,
	"creating": text.FgYellow, "cordoned": text.FgYellow, "exiting": text.FgYellow,
	"draining": text.FgYellow, "drained": text.FgYellow, "joining": text.FgYellow,
	"SUCCEEDED": text.FgGreen, "FAILED": text.FgRed, "PENDING": text.FgYellow,
}

func (o *Output) paint(cell any) any {
	s, _ := cell.(string)
	if color, ok := stateColors[s]; ok && o.colored() {
		return color.Sprint(s)
	}
	if escaped := sprintf("%v", cell); escaped != fmt.Sprint(cell) {
		return escaped
	}
	return cell // the table aligns numbers by their type
}

// colored reports whether Out is a terminal whose user has not set NO_COLOR.
func (o *Output) colored() bool {
	return os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" && o.terminal()
}
