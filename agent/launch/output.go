package launch

import (
	"cmp"
	"os"
	"strings"

	"yr/agent/launch/language"
)

// The end of a worker's output, which the error of its exit quotes.

// The limits for each stream, which are enough for a short stack trace and what came before it.
const (
	quotedLines = 30
	quotedBytes = 4096
)

// lastOutput continues the text of an exit; it is empty if the worker wrote nothing.
func lastOutput(o *language.Order) string {
	lines := lastLines(o.Out) + cmp.Or(sanitizerReport(logEnd(o.Err, reportSearchBytes)), lastLines(o.Err))
	if lines == "" {
		return ""
	}
	return "; its last output:\n" + lines
}

// lastLines is the end of a log as valid UTF-8 without NUL, each line with its newline.
func lastLines(path string) string {
	end := logEnd(path, quotedBytes)
	if end == "" {
		return ""
	}
	lines := strings.Split(strings.TrimRight(end, "\n"), "\n")
	return strings.Join(lines[max(0, len(lines)-quotedLines):], "\n") + "\n"
}

// logEnd is the last bytes of a log as valid UTF-8 without NUL.
func logEnd(path string, size int64) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return ""
	}
	end := make([]byte, min(info.Size(), size))
	n, _ := f.ReadAt(end, info.Size()-int64(len(end)))
	return strings.ToValidUTF8(strings.ReplaceAll(string(end[:n]), "\x00", "?"), "?")
}
