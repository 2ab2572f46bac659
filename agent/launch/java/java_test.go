package java

import (
	"archive/zip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// These tests see which command is chosen; test/java runs it.

// machine is a directory that stands for the root.
type machine struct {
	t    *testing.T
	root string
	java *Java
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, root: t.TempDir()}
	m.java = New(Options{CacheDir: m.root + "/cache", Binary: m.root + "/bin/yr"})
	m.java.Open(language.Host{Env: map[string]string{"PATH": m.root + "/bin"}, Go: func(func()) {}})
	return m
}

// file makes an executable zip with these entries.
func (m *machine) file(name string, entries ...string) string {
	path := filepath.Join(m.root, name)
	require.NoError(m.t, os.MkdirAll(filepath.Dir(path), 0o700))
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o700) //nolint:gosec // it may stand for a command
	require.NoError(m.t, err)
	defer f.Close()
	jar := zip.NewWriter(f)
	for _, entry := range entries {
		_, err := jar.Create(entry)
		require.NoError(m.t, err)
	}
	require.NoError(m.t, jar.Close())
	return path
}

// command is the worker's command line, or why there is none.
func (m *machine) command(spec *language.Spec) string {
	o := language.Order{Env: map[string]string{}, Out: m.root + "/logs/out", Paths: spec.CodePaths}
	p, err := m.java.Program(m.t.Context(), spec, &o)
	if err != nil {
		require.Equal(m.t, yr.UserCodeLoad, yr.CodeOf(err))
		return err.Error()
	}
	return strings.ReplaceAll(strings.Join(p.Command, " "), m.root, "")
}

func TestEachJVMGoesBeforeThoseAbove(t *testing.T) {
	m := newMachine(t)
	m.file("bin/java17/is-a-directory")
	m.file("lib/yr/java/"+runtimeJar, libraryEntry())
	spec := &language.Spec{Runtime: "java21", Interpreter: m.root + "/driver/java", Env: map[string]string{"JAVA_HOME": m.root + "/home"}}
	require.Contains(t, m.command(spec), "there is no java on this node")
	for _, jvm := range []string{"/bin/java", "/home/bin/java", "/driver/java", "/bin/java21"} {
		m.file(jvm)
		require.Regexp(t, "^"+jvm+" ", m.command(spec))
	}
	spec.Env[javaVariable] = "java17"
	require.Contains(t, m.command(spec), "there is no java17")
}

func TestEachWorkerJarGoesBeforeThoseAbove(t *testing.T) {
	m := newMachine(t)
	m.file("code/a-thin-sdk.jar", libraryEntry())
	spec := &language.Spec{Interpreter: m.file("java"), CodePaths: []string{m.root + "/code"}, Env: map[string]string{sdkVariable: m.root + "/sdk.jar"}}
	require.Contains(t, m.command(spec), "this node has no "+runtimeJar)
	for _, jar := range []string{"/code/app.jar", "/sdk.jar", "/lib/yr/java/" + runtimeJar, "/bin/java/" + runtimeJar} {
		m.file(jar, libraryEntry(), "org/msgpack/core/MessagePack.class")
		require.Contains(t, m.command(spec), "-cp "+jar+" ")
	}
	spec.Env[runtimeVariable] = m.file("other-architecture.jar")
	require.Contains(t, m.command(spec), libraryEntry())
}

func TestARebuiltJarMakesAnotherProgram(t *testing.T) {
	m := newMachine(t)
	spec := &language.Spec{Interpreter: m.file("java"), Env: map[string]string{runtimeVariable: m.file("a.jar", libraryEntry())}}
	first := m.command(spec)
	require.Equal(t, first, m.command(spec))
	m.file("a.jar", libraryEntry(), "New.class")
	require.NotEqual(t, first, m.command(spec))
	kept, _ := filepath.Glob(m.root + "/cache/*")
	require.Len(t, kept, 1)
}

func TestOnlyTheTopOfAnotherLanguagesPathsIsRead(t *testing.T) {
	m := newMachine(t)
	deep, top, lone := m.file("job/lib/deep.jar"), m.file("job/top.jar"), m.file("lone.jar")
	paths := []string{m.root + "/job", lone}
	all := slices.Concat([]string{deep, top}, paths)
	require.Equal(t, all[1:], userClassPath(&language.Spec{JobPaths: paths}, paths))
	require.Equal(t, all, userClassPath(&language.Spec{JobPaths: paths, Env: map[string]string{sdkVariable: ""}}, paths))
	require.Equal(t, all, userClassPath(&language.Spec{CodePaths: paths}, paths))
}

func TestTheHeapIsTheWorkersMemory(t *testing.T) {
	small, large := yr.Resources{yr.Memory: yr.Amount(500)}, yr.Resources{yr.Memory: yr.Amount(8000)}
	require.Equal(t, []string{"-Xms32m", "-Xmx500m", "-XX:+UseSerialGC"}, heapOptions(small, nil))
	require.Equal(t, []string{"-Xms32m", "-Xmx500m"}, heapOptions(small, map[string]string{optionsVariable: "-XX:+UseZGC"}))
	require.Equal(t, []string{"-Xms32m", "-Xmx8000m"}, heapOptions(large, nil))
}
