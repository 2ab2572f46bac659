package multinode

import (
	"errors"
	"regexp"
	"strings"

	"yr/pkg/edition"
	"yr/pkg/packages"
	"yr/workloads/tasks"
)

var (
	clientPattern = regexp.MustCompile(`(?m)^RUN pip install .*(multinode==\S+)$`)
	// The client writes each line of .env on a line of its own, as it is.
	pairPattern     = regexp.MustCompile(`(?m)^    (?:export +)?([^=\s]+)=(.*?)(?: \\)?$`)
	commentPattern  = regexp.MustCompile(`^(?:[ \t]+#|#[ \t])`) // after an empty value, the client strips the space before the comment
	variablePattern = regexp.MustCompile(`^\$(?:(\w+)|\{(\w+)(?::-([^}]*))?\})`)
)

// readDockerfile parses the Dockerfile that the client generates. It supports no other Dockerfile.
func readDockerfile(text, requirements string) (tasks.Environment, error) {
	text = strings.NewReplacer("\r\n", "\n", "\ufeff", "").Replace(text)
	e := tasks.Environment{Runner: runner, Variables: map[string]string{}}
	client := clientPattern.FindStringSubmatch(text)
	if client == nil {
		return e, errors.New("its Dockerfile is not that of `multinode deploy`, and yr builds no other")
	}
	e.Pip = append(packages.Requirements(requirements), client[1])
	for _, pair := range pairPattern.FindAllStringSubmatch(text, -1) {
		if pair[1] != "PYTHONPATH" {
			e.Variables[pair[1]] = word(pair[2], e.Variables)
		}
	}
	e.Variables[edition.Variable] = string(edition.Oldest) // Multinode's programs are not written for later defaults
	return e, nil
}

// word applies Docker's quotes, backslashes and variables, and drops a comment. Where Docker would fail, with spaces or
// an open quote, the value stays as it was written.
func word(text string, known map[string]string) string {
	var out strings.Builder
	var quote byte
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == quote:
			quote = 0
		case quote == '\'':
			out.WriteByte(c)
		case quote == 0 && commentPattern.MatchString(text[i:]) && (i == 0 || c != '#'):
			return out.String()
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case c == '\\' && i+1 < len(text) && (quote == 0 || strings.IndexByte(`"$\`, text[i+1]) >= 0):
			i++
			out.WriteByte(text[i])
		case c == '$' && variablePattern.MatchString(text[i:]) && out.Len() < maxBuildFile:
			found := variablePattern.FindStringSubmatch(text[i:])
			value := known[found[1]+found[2]]
			i += len(found[0]) - 1
			if value == "" {
				value = found[3]
			}
			out.WriteString(value)
		default:
			out.WriteByte(c)
		}
	}
	if quote != 0 {
		return text
	}
	return out.String()
}
