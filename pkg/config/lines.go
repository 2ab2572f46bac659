package config

// Finds the lines of keys in TOML and YAML files, for warnings.

import (
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
	"go.yaml.in/yaml/v3"
)

// keyLocations maps the dotted keys and tables of a file, in lower case, to the place where each first appears.
type keyLocations map[string]string

// prefix returns "FILE: line N: " for a key of the file, and nothing for any other key.
func (l keyLocations) prefix(key string) string { return l[strings.ToLower(key)] }

// locateKeys indexes a valid TOML file.
func locateKeys(path string, text []byte) keyLocations {
	var parser unstable.Parser
	found := keyLocations{}
	var visit func(table string, n *unstable.Node) string
	visit = func(table string, n *unstable.Node) string {
		for parts := n.Key(); parts.Next(); {
			key := table + strings.ToLower(string(parts.Node().Data))
			if found[key] == "" {
				found[key] = fmt.Sprintf("%s: line %d: ", path, parser.Shape(parts.Node().Raw).Start.Line)
			}
			table = key + "."
		}
		if n.Kind == unstable.KeyValue && n.Value().Kind == unstable.InlineTable {
			for entries := n.Value().Children(); entries.Next(); {
				visit(table, entries.Node())
			}
		}
		return table
	}
	parser.Reset(text)
	for table := ""; parser.NextExpression(); {
		if n := parser.Expression(); n.Kind == unstable.KeyValue {
			visit(table, n)
		} else {
			table = visit("", n)
		}
	}
	return found
}

// lineOf returns the line of a nested YAML key. For a key that comes from an anchor, it returns the line of the nearest parent.
func lineOf(n *yaml.Node, path ...string) int {
	line := n.Line
	for _, key := range path {
		for i := 0; i+1 < len(n.Content); i += 2 {
			if n.Content[i].Value == key {
				line, n = n.Content[i].Line, n.Content[i+1]
				break
			}
		}
	}
	return line
}
