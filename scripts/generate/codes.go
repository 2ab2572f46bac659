package main

// The table of error codes, which is made from the comments on their constants.

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strconv"
	"strings"

	"yr/pkg/yr"
)

// errorCode is a row of the table.
type errorCode struct {
	Number                int32
	Name, Meaning, Advice string
}

// errorCodes returns all codes but OK, in the order of their numbers.
func errorCodes() ([]errorCode, error) {
	var codes []errorCode
	for _, path := range []string{"pkg/yr/errors.go", "pkg/yr/stream.go"} {
		for node := range ast.Preorder(must(parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments))) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok || spec.Type == nil || types.ExprString(spec.Type) != "Code" || spec.Names[0].Name == "OK" {
				continue
			}
			name := spec.Names[0].Name
			comment, named := strings.CutPrefix(strings.Join(strings.Fields(spec.Doc.Text()), " "), name+": ")
			meaning, advice, advised := strings.Cut(comment, " Advice: ")
			if !named || !advised {
				return nil, fmt.Errorf("%s: the comment on %s must read %q", path, name, name+": MEANING Advice: ADVICE")
			}
			number := int32(must(strconv.ParseInt(types.ExprString(spec.Values[0]), 10, 32))) //nolint:gosec // parsed as 32 bits
			codes = append(codes, errorCode{number, yr.Code(number).String(), meaning, advice})
		}
	}
	slices.SortFunc(codes, func(a, b errorCode) int { return cmp.Compare(a.Number, b.Number) })
	return codes, nil
}
