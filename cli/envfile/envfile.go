// Package envfile reads .env files. Its errors name a line and never quote it, because a line may hold a secret.
package envfile

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"yr/pkg/textfile"
	"yr/pkg/yr"
)

var (
	blankLine    = regexp.MustCompile(`^[\t\p{Zs}]*(#.*)?\n`)
	assignment   = regexp.MustCompile(`^[ \t]*(?:export[ \t]+)?([A-Za-z_]\w*)[ \t]*=`)
	doubleQuoted = regexp.MustCompile(`^[ \t]*"((?s:\\.|[^"\\])*)"[ \t]*(#.*)?\n`)
	singleQuoted = regexp.MustCompile(`^[ \t]*'([^']*)'[ \t]*(#.*)?\n`)
	comment      = regexp.MustCompile(`[ \t]#.*`)
	reference    = regexp.MustCompile(`\$\{(\w+)(:-[^}]*)?\}`)

	escapes = strings.NewReplacer(`\n`, "\n", `\r`, "\r", `\t`, "\t", `\"`, `"`, `\\`, `\`)
)

// Read returns the variables of a file. Outside single quotes, ${NAME} and ${NAME:-DEFAULT} refer to an earlier line, or
// else to a variable that lookup finds.
func Read(path string, lookup func(string) (string, bool)) (map[string]string, error) {
	const op = "read variables"
	raw, err := textfile.Read(path)
	if err != nil {
		return nil, yr.Wrap(op, yr.ParamInvalid, err)
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(raw)) + "\n"
	p := parser{rest: text, values: map[string]string{}, lookup: lookup}
	for p.rest != "" {
		before := text[:len(text)-len(p.rest)]
		if err := p.line(); err != nil {
			return nil, yr.E(op, yr.ParamInvalid, "%s, line %d: %v", path, 1+strings.Count(before, "\n"), err)
		}
	}
	return p.values, nil
}

type parser struct {
	rest   string // the unread text, which ends with a newline
	values map[string]string
	lookup func(string) (string, bool)
}

// take consumes a match at the start of the unread text, and returns its first group.
func (p *parser) take(pattern *regexp.Regexp) (string, bool) {
	match := pattern.FindStringSubmatch(p.rest)
	if match == nil {
		return "", false
	}
	p.rest = p.rest[len(match[0]):]
	return match[1], true
}

func (p *parser) line() error {
	if _, ok := p.take(blankLine); ok {
		return nil
	}
	name, ok := p.take(assignment)
	if !ok {
		return fmt.Errorf("it is not NAME=VALUE; put a value of several lines in quotes")
	}
	value, err := p.value()
	if err == nil && !utf8.ValidString(value) {
		err = fmt.Errorf("the value is not UTF-8; save the file as UTF-8")
	}
	p.values[name] = value
	return err
}

func (p *parser) value() (string, error) {
	if value, ok := p.take(singleQuoted); ok {
		return value, nil
	}
	if value, ok := p.take(doubleQuoted); ok {
		return p.expand(escapes.Replace(value))
	}
	value, rest, _ := strings.Cut(p.rest, "\n")
	p.rest = rest
	value = strings.TrimSpace(comment.ReplaceAllString(value, ""))
	if strings.IndexAny(value, `"'“”‘’„`) == 0 {
		return "", fmt.Errorf("the value's quotes are not closed at the end of a line, or are typographic; use a pair of \" or '")
	}
	return p.expand(value)
}

func (p *parser) expand(value string) (expanded string, err error) {
	expanded = reference.ReplaceAllStringFunc(value, func(text string) string {
		match := reference.FindStringSubmatch(text)
		found, ok := p.values[match[1]]
		if !ok {
			found, ok = p.lookup(match[1])
		}
		if fallback, hasDefault := strings.CutPrefix(match[2], ":-"); hasDefault && found == "" {
			return fallback
		}
		if !ok {
			err = fmt.Errorf("the value refers to a variable that is not set; set it, or use single quotes to keep ${...} as it is")
		}
		return found
	})
	return expanded, err
}
