// Package program makes workers that are programs of their own, in whatever language: a
// command line that speaks the frames of pkg/wire/PROTOCOL.md.
//
// The program finds in its environment where to connect and who it is: YR_AGENT_SOCKET,
// YR_WORKER_ID and YR_WORKER_TOKEN. README.md tells the rest.
package program

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// Program is a language.Language.
type Program struct{ name string }

// New returns the language that functions call by this name.
func New(name string) *Program { return &Program{name: name} }

// Name implements language.Language.
func (p *Program) Name() string { return p.name }

// Open implements language.Language.
func (p *Program) Open(language.Host) {}

// Order implements language.Language: the handler is the command line. A program without a
// directory is looked for in the code paths first, then in $PATH.
func (p *Program) Order(spec *language.Spec, o *language.Order) error {
	op := "language " + p.name
	words := strings.Fields(spec.Handler)
	if len(words) == 0 {
		return yr.E(op, yr.ParamInvalid, "the function does not say which program its workers are; "+
			"name a registered function with a handler (services.yaml), such as `handler: worker --verbose`")
	}
	name := words[0]
	for _, dir := range o.Paths {
		if filepath.IsAbs(name) {
			break
		}
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			name = path
		}
	}
	path, err := exec.LookPath(name)
	if err != nil || !filepath.IsAbs(path) {
		return yr.E(op, yr.UserCodeLoad, "there is no program %s on this node, neither in the code paths (%s) nor in PATH",
			words[0], strings.Join(o.Paths, ", "))
	}
	words[0] = path
	o.Command = words
	return nil
}

// OrderContained implements language.Contained.
func (p *Program) OrderContained(_ context.Context, c *language.Container, o *language.Order) ([]yr.Mount, error) {
	c.SetHandler(o)
	if len(o.Command) == 0 {
		return nil, p.Order(c.Spec, o) // reports the missing handler
	}
	return nil, nil
}
