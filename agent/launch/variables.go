package launch

import (
	"maps"
	"regexp"
	"strings"

	"yr/pkg/yr"
)

// expandVariable is "1" if the values of a worker's variables may refer to other variables.
const expandVariable = "YR_WORKER_EXPAND_VARIABLES"

var (
	variableReference = regexp.MustCompile(`\$(\w+|\{\w+\})`)
	emptyIfUnset      = regexp.MustCompile(`^\$\{[A-Z0-9_]+\}$`)
)

// expandVariables returns a worker's variables. On request it expands their references by Ray's rules: an unset ${NAME}
// in capitals is empty, and any other unset reference stays as it is. The values of yr's own variables never change.
func expandVariables(inherited, own map[string]string) map[string]string {
	if !yr.IsOn(own[expandVariable]) {
		return own
	}
	expand := func(reference string) string {
		name := strings.Trim(reference, "${}")
		if value, isSet := own[name]; isSet && !variableReference.MatchString(value) {
			return value
		}
		if value, isSet := inherited[name]; isSet || emptyIfUnset.MatchString(reference) {
			return value
		}
		return reference
	}
	expanded := maps.Clone(own)
	for name, value := range own {
		if !strings.HasPrefix(name, "YR_") {
			expanded[name] = variableReference.ReplaceAllStringFunc(value, expand)
		}
	}
	return expanded
}
