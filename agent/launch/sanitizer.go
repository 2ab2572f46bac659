package launch

import (
	"regexp"
	"strings"
)

// A sanitizer's report ends with a memory map and a legend, so the error of a worker's exit quotes its beginning.

const (
	reportSearchBytes = 256 << 10 // of the end of a log
	reportBytes       = 8 << 10   // are quoted, besides the summary
	reportFrames      = 8         // of each stack; the outer ones are the SDK's

	notPreloaded  = "ASan runtime does not come first"
	preloadAdvice = "a library was built with AddressSanitizer, which must be loaded before the worker starts: set " +
		"LD_PRELOAD in Config::customEnvs or InvokeOptions::envVars to what `g++ -print-file-name=libasan.so` prints\n"
)

var (
	reportStart = regexp.MustCompile(`==\d+==ERROR: \w+Sanitizer`)
	reportEnd   = regexp.MustCompile(`==\d+==ABORTING\s*$`)
)

// sanitizerReport returns the useful part of the report that ends a log, or "" if there is none.
func sanitizerReport(log string) string {
	if strings.Contains(log[max(0, len(log)-quotedBytes):], notPreloaded) {
		return preloadAdvice
	}
	starts := reportStart.FindAllStringIndex(log, -1)
	if starts == nil || !reportEnd.MatchString(log) {
		return ""
	}
	var report strings.Builder
	frames := 0
	for line := range strings.Lines(log[starts[len(starts)-1][0]:]) {
		if strings.HasPrefix(line, "SUMMARY: ") {
			report.WriteString(line)
			break
		}
		frames++
		if !strings.HasPrefix(line, "    #") {
			frames = 0
		}
		if frames <= reportFrames && report.Len()+len(line) <= reportBytes {
			report.WriteString(line)
		}
	}
	return report.String()
}
