package main

// The values of named constants, read from the source code. Most limits are private to their packages, or are not in
// Go, so the generator cannot import them.

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"
)

// standardConstants are the constants of Go's standard library that limits are made of.
var standardConstants = map[string]int64{
	"time.Millisecond": int64(time.Millisecond),
	"time.Second":      int64(time.Second),
	"time.Minute":      int64(time.Minute),
	"time.Hour":        int64(time.Hour),
	"math.MaxInt32":    math.MaxInt32,
	"math.MaxUint32":   math.MaxUint32,
}

// definition is the expression of a constant. Those of Python and C++ are parsed as Go, whose arithmetic looks the same.
type definition struct {
	value   ast.Expr
	place   string            // where the names in the expression are looked up
	imports []*ast.ImportSpec // of the Go file
}

// lookUp returns the value of a reference PLACE:NAME. The place is the folder of a Go package, or a file of Go, Python,
// C++ or TOML. It must define the name exactly once.
func lookUp(reference string) (constant.Value, error) {
	place, name, _ := strings.Cut(reference, ":")
	read := goDefinitions
	switch filepath.Ext(place) {
	case ".py":
		read = pythonDefinitions
	case ".cpp", ".h":
		read = cppDefinitions
	case ".toml":
		read = tomlDefinitions
	}
	found, err := read(place, name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", reference, err)
	}
	if len(found) != 1 {
		return nil, fmt.Errorf("%s has %d definitions of %s instead of one", place, len(found), name)
	}
	return found[0].evaluate(found[0].value)
}

// goDefinitions finds constants and variables, also inside of functions.
func goDefinitions(place, name string) ([]definition, error) {
	folder, pattern := place, filepath.Join(place, "*.go")
	if filepath.Ext(place) == ".go" {
		folder, pattern = filepath.Dir(place), place
	}
	var found []definition
	for _, path := range must(filepath.Glob(pattern)) {
		source, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if strings.HasSuffix(path, "_test.go") || !strings.Contains(string(source), name) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok || len(spec.Values) != len(spec.Names) {
				continue
			}
			if i := slices.IndexFunc(spec.Names, func(n *ast.Ident) bool { return n.Name == name }); i >= 0 {
				found = append(found, definition{spec.Values[i], folder, file.Imports})
			}
		}
	}
	return found, nil
}

// pythonDefinitions finds the lines `NAME = value` and `NAME, OTHER = value, value`.
func pythonDefinitions(path, name string) ([]definition, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var texts []string
	for _, line := range regexp.MustCompile(`(?m)^ *([\w, ]+) = ([^#\n]+)`).FindAllStringSubmatch(string(source), -1) {
		names, values := strings.Split(line[1], ", "), strings.Split(line[2], ", ")
		if i := slices.Index(names, name); i >= 0 && len(names) == len(values) {
			texts = append(texts, values[i])
		}
	}
	return parseDefinitions(path, texts)
}

// cppDefinitions finds `NAME = value` in the lines with constexpr.
func cppDefinitions(path, name string) ([]definition, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var texts []string
	pattern := regexp.MustCompile(`constexpr .*\b` + regexp.QuoteMeta(name) + ` = ([^,;]+)`)
	for _, match := range pattern.FindAllStringSubmatch(string(source), -1) {
		texts = append(texts, strings.ReplaceAll(match[1], "'", ""))
	}
	return parseDefinitions(path, texts)
}

// tomlDefinitions finds a dotted key, such as the default of a setting.
func tomlDefinitions(path, key string) ([]definition, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var value any
	if err := toml.Unmarshal(source, &value); err != nil {
		return nil, err
	}
	for part := range strings.SplitSeq(key, ".") {
		table, _ := value.(map[string]any)
		if value = table[part]; value == nil {
			return nil, nil
		}
	}
	return parseDefinitions(path, []string{fmt.Sprint(value)})
}

func parseDefinitions(place string, texts []string) ([]definition, error) {
	var found []definition
	for _, text := range texts {
		value, err := parser.ParseExpr(text)
		if err != nil {
			return nil, err
		}
		found = append(found, definition{value: value, place: place})
	}
	return found, nil
}

// evaluate computes a part of the definition.
func (d definition) evaluate(expression ast.Expr) (constant.Value, error) {
	switch e := expression.(type) {
	case *ast.BasicLit:
		return constant.MakeFromLiteral(e.Value, e.Kind, 0), nil
	case *ast.ParenExpr:
		return d.evaluate(e.X)
	case *ast.Ident:
		return lookUp(d.place + ":" + e.Name)
	case *ast.BinaryExpr:
		return d.evaluateBinary(e)
	case *ast.SelectorExpr:
		if value, ok := standardConstants[types.ExprString(e)]; ok {
			return constant.MakeInt64(value), nil
		}
		for _, spec := range d.imports {
			folder, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), "yr/")
			if ours && filepath.Base(folder) == types.ExprString(e.X) {
				return lookUp(folder + ":" + e.Sel.Name)
			}
		}
	case *ast.CallExpr:
		if types.ExprString(e.Fun) == "len" {
			text, err := d.evaluate(e.Args[0])
			if err != nil {
				return nil, err
			}
			return constant.MakeInt64(int64(len(constant.StringVal(text)))), nil
		}
	}
	return nil, fmt.Errorf("%s: cannot evaluate %s", d.place, types.ExprString(expression))
}

func (d definition) evaluateBinary(e *ast.BinaryExpr) (constant.Value, error) {
	left, err := d.evaluate(e.X)
	if err != nil {
		return nil, err
	}
	right, err := d.evaluate(e.Y)
	if err != nil {
		return nil, err
	}
	switch e.Op {
	case token.ADD, token.SUB, token.MUL:
		return constant.BinaryOp(left, e.Op, right), nil
	case token.SHL:
		bits, _ := constant.Uint64Val(right)
		return constant.Shift(left, e.Op, uint(bits)), nil
	default: // the languages disagree about division
		return nil, fmt.Errorf("%s: cannot evaluate %s", d.place, types.ExprString(e))
	}
}
