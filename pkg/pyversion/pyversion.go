// Package pyversion decides whether a version of Python meets a project's requirement, such as ">=3.11,<3.14".
package pyversion

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Variable gives a node the requirement of a release's worker.
const Variable = "YR_RELEASE_PYTHON"

const (
	oldestMinor = 9  // that the SDK supports
	maxNumber   = 99 // of the minor and patch versions that Minors considers
)

// Version is the major, minor and patch number.
type Version [3]int

// Requirement is a version specifier of PEP 440. Pre-releases count as their final versions.
type Requirement []clause

type clause struct {
	operator string
	version  Version
	compared int // the number of leading components that count
}

var clauseSyntax = regexp.MustCompile(`^\s*(~=|===?|!=|<=?|>=?)\s*(\d+(?:\.\d+){0,2})(\.\*|(?:a|b|rc|\.dev)\d+)?\s*$`)

// Parse reads a requirement. An empty text allows every version.
func Parse(text string) (r Requirement, _ error) {
	for part := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(part) == "" {
			continue
		}
		match := clauseSyntax.FindStringSubmatch(part)
		if match == nil {
			return nil, fmt.Errorf(`%.80q is no requirement for Python; write one such as ">=3.11,<3.14"`, text)
		}
		c, numbers := clause{operator: match[1], compared: len(Version{})}, strings.Split(match[2], ".")
		for i, number := range numbers {
			c.version[i], _ = strconv.Atoi(number) // too many digits give the largest number
		}
		if match[3] == ".*" {
			c.compared = len(numbers)
		}
		if c.operator == "~=" {
			c.operator = ">="
			r = append(r, clause{"==", c.version, len(numbers) - 1})
		}
		r = append(r, c)
	}
	return r, nil
}

// Allows reports whether a version meets the requirement and can run workers.
func (r Requirement) Allows(v Version) bool {
	isSupported := v[0] == 3 && v[1] >= oldestMinor
	return isSupported && !slices.ContainsFunc(r, func(c clause) bool { return !c.allows(v) })
}

func (c clause) allows(v Version) bool {
	switch order := slices.Compare(v[:c.compared], c.version[:c.compared]); {
	case c.operator == "!=":
		return order != 0
	case order < 0:
		return c.operator[0] == '<'
	case order > 0:
		return c.operator[0] == '>'
	}
	return strings.HasSuffix(c.operator, "=")
}

// Minors returns the minor versions, such as "3.12", of which some patch version is allowed. The oldest is first.
func (r Requirement) Minors() (minors []string) {
	for minor := oldestMinor; minor <= maxNumber; minor++ {
		for patch := range maxNumber + 1 {
			if r.Allows(Version{3, minor, patch}) {
				minors = append(minors, fmt.Sprint("3.", minor))
				break
			}
		}
	}
	return minors
}
