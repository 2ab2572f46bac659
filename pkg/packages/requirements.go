package packages

import (
	"regexp"
	"strings"
)

var comment = regexp.MustCompile(`(?m)(^|[ \t])#.*$`)

// Requirements turns the text of a requirements file, which stays on its user's machine, into the pip of a runtime_env.
func Requirements(text string) (pip []string) {
	text = strings.NewReplacer("\\\r\n", "", "\\\n", "").Replace(comment.ReplaceAllString(text, ""))
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			pip = append(pip, line)
		}
	}
	return pip
}
