package main

// The pages of limits, errors, HTTP routes and known faults. Their text is in the folder pages, and their facts come from the code.

import (
	"embed"
	"fmt"
	"go/constant"
	"math"
	"strconv"
	"strings"
	"text/template"
	"time"
)

//go:embed pages
var pageTemplates embed.FS

// pageFunctions are what a template can use. Those for numbers take a reference to a constant (see lookUp), and are
// named after the constant's unit: {{bytes "pkg/wire:MaxBody"}} gives "16 MiB".
var pageFunctions = template.FuncMap{
	"count":     number(1, formatCount),
	"percent":   number(100, func(n float64) string { return formatCount(n) + " %" }),
	"bytes":     number(1, formatBytes),
	"mebibytes": number(1<<20, formatBytes),
	"duration":  number(1, formatDuration),
	"millis":    number(float64(time.Millisecond), formatDuration),
	"seconds":   number(float64(time.Second), formatDuration),
	"codes":     errorCodes,
	"routes":    routeTables,
	"faults":    knownFaults,
}

// fromPage returns the function that fills a template of the folder pages.
func fromPage(name string) func() string {
	return func() string {
		banner := func() string {
			return "<!-- Written by `make generate` from scripts/generate/pages/" + name + " and the code. Do not edit. -->"
		}
		page := template.New(name).Funcs(pageFunctions).Funcs(template.FuncMap{"banner": banner})
		var text strings.Builder
		if err := must(page.ParseFS(pageTemplates, "pages/"+name)).Execute(&text, nil); err != nil {
			panic(err)
		}
		return text.String()
	}
}

// number returns a template function that looks up a constant, multiplies it by scale, and formats it.
func number(scale float64, format func(float64) string) func(string) (string, error) {
	return func(reference string) (string, error) {
		value, err := lookUp(reference)
		if err != nil {
			return "", err
		}
		if kind := value.Kind(); kind != constant.Int && kind != constant.Float {
			return "", fmt.Errorf("%s is not a number", reference)
		}
		n, _ := constant.Float64Val(value)
		return format(n * scale), nil
	}
}

// formatCount groups the digits of whole numbers from 10 000.
func formatCount(n float64) string {
	text := strconv.FormatFloat(n, 'f', -1, 64)
	if n < 10_000 || n != math.Trunc(n) {
		return text
	}
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + " " + text[i:]
	}
	return text
}

// formatBytes uses the largest unit that gives a whole number.
func formatBytes(n float64) string {
	unit := "bytes"
	for _, larger := range []string{"KiB", "MiB", "GiB"} {
		if math.Mod(n, 1024) != 0 {
			break
		}
		n, unit = n/1024, larger
	}
	return formatCount(n) + " " + unit
}

// formatDuration uses the largest unit that gives a whole number above one, or else seconds.
func formatDuration(nanoseconds float64) string {
	const day = 24 * time.Hour
	d := time.Duration(nanoseconds)
	if d < time.Second {
		return fmt.Sprint(d.Milliseconds(), " ms")
	}
	for _, unit := range []struct {
		length time.Duration
		name   string
	}{{365 * day, "years"}, {day, "days"}, {time.Hour, "hours"}, {time.Minute, "minutes"}} {
		if d > unit.length && d%unit.length == 0 {
			return fmt.Sprint(int64(d/unit.length), " ", unit.name)
		}
	}
	return formatCount(d.Seconds()) + " s"
}
