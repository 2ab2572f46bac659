package launch

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// Further languages need nothing of the launcher but the interfaces of package language. These two
// are as small as can be.

// shell starts one program that loads libraries, as C++ does: it finds them in the code paths, has
// a setting and a variable of its own, and gives its heap the size of the worker's memory.
type shell struct{ greeting string }

func (s shell) Name() string       { return "shell" }
func (s shell) Open(language.Host) {}

func (s shell) Order(spec *language.Spec, o *language.Order) error {
	var libraries []string
	for _, path := range spec.CodePaths {
		found, _ := filepath.Glob(filepath.Join(path, "*.sh"))
		libraries = append(libraries, found...)
	}
	if len(libraries) == 0 {
		return yr.E("load "+spec.Runtime, yr.UserCodeLoad, "there is no library in %s", strings.Join(spec.CodePaths, ", "))
	}
	o.Env["GREETING"] = s.greeting
	load := ". " + strings.Join(libraries, "; . ") + "; serve " + spec.Need[yr.Memory].String()
	o.Command = []string{"/bin/sh", "-c", load}
	return nil
}

func TestALanguageThatLoadsLibraries(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.Languages = append(o.Languages, shell{"hello"}) })
	code := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(code, "lib.sh"), []byte("serve() { echo $GREETING $NAME, $1 MiB; }"), 0o600))
	in := func(path string) func(*Spec) {
		return func(s *Spec) {
			s.Language, s.Runtime, s.CodePaths, s.Env = "shell", "shell5", []string{path}, map[string]string{"NAME": "you"}
			s.Need = yr.Resources{yr.Memory: yr.Amount(512)}
		}
	}
	id := f.start("", in(code))
	require.Zero(t, f.exit(id).Code)
	require.Equal(t, "hello you, 512 MiB\n", f.output(id, ".out"))

	err := f.refusal(f.start("", in("/nowhere")))
	require.Equal(t, yr.UserCodeLoad, yr.CodeOf(err))
	require.ErrorContains(t, err, "load shell5: there is no library in /nowhere")
}

// machine has processes that are slow to start and cannot fork: its template has one
// started ahead and gives it an order.
type machine struct{ python string }

func (m machine) Name() string                                { return "machine" }
func (m machine) Open(language.Host)                          {}
func (m machine) Order(*language.Spec, *language.Order) error { return nil }

func (m machine) Template(spec *language.Spec) language.Template {
	return language.Template{
		Key: spec.Runtime, Ordinary: true, Programs: []string{m.python},
		Args: func(control int, _ bool) []string {
			script, _ := filepath.Abs("testdata/ahead.py")
			return []string{script, strconv.Itoa(control), spec.Runtime}
		},
	}
}

func (m machine) Explain(f language.Failure) error {
	return yr.E("start machine", yr.UserCodeLoad, "%s: %s; %s", f.Program, f.Why, f.Words)
}

func TestALanguageThatCannotFork(t *testing.T) {
	python := python3(t)
	f := newFixture(t, func(o *Options) { o.Languages = append(o.Languages, machine{python}) })
	f.l.Warm("", "machine", "", nil)
	for k := range 5 {
		id := f.start("", func(s *Spec) { s.Language, s.Runtime, s.Env = "machine", fmt.Sprintf("v%d", k%2), nil })
		require.Equal(t, 7, f.exit(id).Code)
		require.Equal(t, fmt.Sprintf("v%d runs %s\n", k%2, id), f.output(id, ".out"))
	}
	require.ErrorContains(t, f.refusal(f.start("", func(s *Spec) { s.Language, s.Runtime = "machine", "broken" })), "there is no broken")
}
