package pyenv

import (
	"archive/zip"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/pkg/packages"
	"yr/pkg/yr"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// run is what the launcher does for a Store.
func run(ctx context.Context, cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.WaitDelay = time.Second
	if err := cmd.Start(); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	defer stop()
	return cmd.Wait()
}

func newStore(t *testing.T, edit ...func(*Options)) *Store {
	opt := Options{Dir: filepath.Join(t.TempDir(), "environments"), Env: os.Environ(), Run: run}
	for _, e := range edit {
		e(&opt)
	}
	return New(opt)
}

func python3(t *testing.T) string {
	path, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("no python3 on PATH")
	}
	return path
}

// wheel writes a package whose module says what it is.
func wheel(t *testing.T, dir, name, version, says string) string {
	path := filepath.Join(dir, fmt.Sprintf("%s-%s-py3-none-any.whl", name, version))
	f, err := os.Create(path)
	require.NoError(t, err)
	defer f.Close()
	z := zip.NewWriter(f)
	info := fmt.Sprintf("%s-%s.dist-info/", name, version)
	for _, file := range [][2]string{
		{name + ".py", fmt.Sprintf("SAYS = %q\n", says)},
		{info + "METADATA", fmt.Sprintf("Metadata-Version: 2.1\nName: %s\nVersion: %s\n", name, version)},
		{info + "WHEEL", "Wheel-Version: 1.0\nGenerator: test\nRoot-Is-Purelib: true\nTag: py3-none-any\n"},
		{info + "RECORD", ""},
	} {
		w, err := z.Create(file[0])
		require.NoError(t, err)
		_, err = w.Write([]byte(file[1]))
		require.NoError(t, err)
	}
	require.NoError(t, z.Close())
	return path
}

func offline(args ...string) []string { return append([]string{"--no-index"}, args...) }

// says is what a module of the environment says.
func says(t *testing.T, e *Environment, module string) string {
	out, err := exec.Command(e.Interpreter, "-c", "import "+module+"; print("+module+".SAYS)").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return strings.TrimSpace(string(out))
}

func TestAnEnvironmentIsMadeOnceForAllWhoAsk(t *testing.T) {
	var mu sync.Mutex
	installs := 0
	counted := func(ctx context.Context, cmd *exec.Cmd) error {
		if strings.Contains(strings.Join(cmd.Args, " "), "pip install") {
			mu.Lock()
			installs++
			mu.Unlock()
		}
		return run(ctx, cmd)
	}
	dir := t.TempDir()
	want := Want{Interpreter: python3(t), Pip: offline(wheel(t, dir, "tiny", "1.0", "hello"))}
	one := newStore(t, func(o *Options) { o.Run = counted })
	other := newStore(t, func(o *Options) { o.Run, o.Dir = counted, one.opt.Dir }) // another daemon of this machine
	heard := make(chan string, 1000)
	var all sync.WaitGroup
	for i := range 6 {
		all.Go(func() {
			s := []*Store{one, other}[i%2]
			e, err := s.Get(t.Context(), want, func(line string) { heard <- line })
			if err != nil {
				t.Error(err)
				return
			}
			defer e.Close()
			if got := says(t, e, "tiny"); got != "hello" {
				t.Errorf("the module says %q", got)
			}
		})
	}
	all.Wait()
	require.Equal(t, 1, installs)
	close(heard)
	var told []string
	for line := range heard {
		told = append(told, line)
	}
	require.Contains(t, told, "Successfully installed tiny-1.0")
	require.Contains(t, told, "another process of this machine makes the same environment")
}

func TestTheContentOfAFileIsPartOfTheKey(t *testing.T) {
	dir := t.TempDir()
	keys := map[string]bool{}
	for _, text := range []string{"one", "three"} {
		wheel(t, dir, "tiny", "1.0", text)
		for _, args := range [][]string{{"--find-links=.", "tiny"}, {"tiny @ file://" + dir + "/tiny-1.0-py3-none-any.whl"}, {"-r", "tiny-1.0-py3-none-any.whl"}, {"./tiny-1.0-py3-none-any.whl"}} {
			key, err := (&Want{Interpreter: python3(t), Pip: args, Dir: dir}).key()
			require.NoError(t, err)
			keys[key] = true
		}
	}
	require.Len(t, keys, 8)
}

func TestAnIncludedFileIsPartOfTheKey(t *testing.T) {
	want := Want{Interpreter: python3(t), Pip: []string{"-r all.txt"}, Dir: t.TempDir()}
	require.NoError(t, os.WriteFile(want.Dir+"/all.txt", []byte("-r base.txt"), 0o600))
	keys := map[string]bool{}
	for _, line := range []string{"one==1", "one==2"} {
		require.NoError(t, os.WriteFile(want.Dir+"/base.txt", []byte(line), 0o600))
		key, err := want.key()
		require.NoError(t, err)
		keys[key] = true
	}
	require.Len(t, keys, 2)
}

// The node's own settings for pip name other places to install to.
func TestPipObeysHashesConstraintsAndVariables(t *testing.T) {
	dir, elsewhere := t.TempDir(), t.TempDir()
	conf := filepath.Join(dir, "pip.conf")
	require.NoError(t, os.WriteFile(conf, []byte("[install]\nuser = true\ntarget = "+elsewhere+"\n"), 0o600))
	s := newStore(t, func(o *Options) {
		o.Env = append(o.Env, "PIP_CONFIG_FILE="+conf, "PIP_USER=1", "PIP_TARGET="+elsewhere, "PIP_PREFIX="+elsewhere, "PIP_ROOT="+elsewhere)
	})
	old, err := os.ReadFile(wheel(t, dir, "tiny", "1.0", "old"))
	require.NoError(t, err)
	wheel(t, dir, "tiny", "2.0", "new")
	want := Want{Interpreter: python3(t), Env: map[string]string{"WHEELS": dir}}
	want.Pip = offline("-f ${WHEELS}", "tiny", packages.Constraint+"tiny<2", packages.Constraint+"unwanted==1")
	e, err := s.Get(t.Context(), want, func(string) {})
	require.NoError(t, err)
	defer e.Close()
	require.Equal(t, "old", says(t, e, "tiny"))

	want.Pip = offline("-f "+dir, fmt.Sprintf("tiny==2.0 --hash=sha256:%x", sha256.Sum256(old)))
	_, err = s.Get(t.Context(), want, func(string) {})
	require.ErrorContains(t, err, "DO NOT MATCH THE HASHES")
}

func TestAnEnvironmentHasWhatItsInterpreterHas(t *testing.T) {
	dir := t.TempDir()
	s := newStore(t)
	first, err := s.Get(t.Context(), Want{Interpreter: python3(t), Pip: offline(wheel(t, dir, "below", "1.0", "below"), wheel(t, dir, "both", "1.0", "old"))}, func(string) {})
	require.NoError(t, err)
	defer first.Close()
	second, err := s.Get(t.Context(), Want{Interpreter: first.Interpreter, Pip: offline(wheel(t, dir, "both", "2.0", "new"))}, func(string) {})
	require.NoError(t, err)
	defer second.Close()
	require.Equal(t, "below", says(t, second, "below"))
	require.Equal(t, "new", says(t, second, "both"))
	require.Equal(t, "old", says(t, first, "both"))
}

func TestAFailureHasThePipsOwnWordsAndLeavesNothing(t *testing.T) {
	var commands atomic.Int64
	s := newStore(t, func(o *Options) {
		o.Run = func(ctx context.Context, cmd *exec.Cmd) error {
			commands.Add(1)
			return run(ctx, cmd)
		}
	})
	want := Want{Interpreter: python3(t), Pip: offline("no-such-package==7")}
	_, err := s.Get(t.Context(), want, func(string) {})
	require.ErrorContains(t, err, "pip install --no-index no-such-package==7 failed (exit status 1)")
	require.ErrorContains(t, err, "No matching distribution found for no-such-package==7")
	require.Equal(t, yr.UserCodeLoad, yr.CodeOf(err))
	before := commands.Load()
	_, again := s.Get(t.Context(), want, func(string) {})
	require.Equal(t, err, again, "it stands for a while")
	require.Equal(t, before, commands.Load(), "nothing is run again")
	left, _ := filepath.Glob(filepath.Join(s.opt.Dir, "*-*"))
	require.Empty(t, left)
}

func TestWhatNobodyWaitsForIsNotMade(t *testing.T) {
	began, ended := make(chan struct{}), make(chan error, 1)
	s := newStore(t, func(o *Options) {
		o.Run = func(ctx context.Context, cmd *exec.Cmd) error {
			if strings.Contains(strings.Join(cmd.Args, " "), "pip install") {
				close(began)
				err := run(ctx, exec.Command("sleep", "60"))
				ended <- err
				return err
			}
			return run(ctx, cmd)
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-began; cancel() }()
	_, err := s.Get(ctx, Want{Interpreter: python3(t), Pip: []string{"anything"}}, func(string) {})
	require.Error(t, err)
	require.ErrorContains(t, <-ended, "signal: killed")
	left, _ := filepath.Glob(filepath.Join(s.opt.Dir, "*-*"))
	require.Empty(t, left)
}

// A daemon that is killed leaves a directory without a link.
func TestWhatWasLeftHalfMadeIsNeverUsedAndGoes(t *testing.T) {
	s := newStore(t)
	want := Want{Conda: &Conda{Home: standIn(t), File: "name: whole"}}
	key, err := want.key()
	require.NoError(t, err)
	half := filepath.Join(s.opt.Dir, key+"-123")
	require.NoError(t, os.MkdirAll(filepath.Join(half, envDir, "bin"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(half, useFile), nil, 0o600))
	e, err := s.Get(t.Context(), want, func(string) {})
	require.NoError(t, err)
	defer e.Close()
	s.Tidy()
	require.NoDirExists(t, half)
	require.FileExists(t, e.Interpreter)
}

func TestUnusedEnvironmentsGo(t *testing.T) {
	rows := []struct {
		name string
		edit func(*Options)
		kept bool
	}{
		{"within the limits", func(*Options) {}, true},
		{"more than there may be", func(o *Options) { o.MaxBytes = 1 }, false},
		{"not used for long", func(o *Options) { o.MaxIdle = time.Nanosecond }, false},
	}
	want := Want{Conda: &Conda{Home: standIn(t), File: "name: some"}}
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			s := newStore(t, row.edit)
			e, err := s.Get(t.Context(), want, func(string) {})
			require.NoError(t, err)
			s.Tidy()
			require.FileExists(t, e.Interpreter, "it is in use")
			e.Close()
			s.Tidy()
			_, err = os.Stat(e.Interpreter)
			require.Equal(t, row.kept, err == nil)
		})
	}
}

// standIn is a conda installation as far as it matters here: its conda makes an
// environment that is a virtual one, and remembers the file that it was given.
func standIn(t *testing.T) string {
	home := t.TempDir()
	script := fmt.Sprintf(`#!/bin/sh
[ "$1 $2 $3 $5" = "env create --prefix --file" ] || { echo "unexpected: $*"; exit 2; }
grep -q broken "$6" && { echo "ResolvePackageNotFound: broken"; exit 1; }
echo "Collecting package metadata"
%s -m venv --without-pip "$4" && cp "$6" "$4/given.yml"
`, python3(t))
	require.NoError(t, os.MkdirAll(filepath.Join(home, "bin"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(home, "bin", "conda"), []byte(script), 0o755)) //nolint:gosec // a program
	return home
}

func TestCondaMakesAnEnvironment(t *testing.T) {
	home, s := standIn(t), newStore(t)
	text := "name: mine\ndependencies:\n- python=3.11\n"
	e, err := s.Get(t.Context(), Want{Conda: &Conda{Home: home, File: text}}, func(string) {})
	require.NoError(t, err)
	defer e.Close()
	require.Equal(t, "mine", e.Vars["CONDA_DEFAULT_ENV"])
	given, err := os.ReadFile(filepath.Join(e.Vars["CONDA_PREFIX"], "given.yml"))
	require.NoError(t, err)
	require.Equal(t, text, string(given))

	_, err = s.Get(t.Context(), Want{Conda: &Conda{Home: home, File: "dependencies: [broken]"}}, func(string) {})
	require.ErrorContains(t, err, "ResolvePackageNotFound: broken")
}

func TestCondaEnvironmentsAreFoundByName(t *testing.T) {
	home, s := standIn(t), newStore(t)
	there := filepath.Join(home, "envs", "there")
	require.NoError(t, run(t.Context(), exec.Command(python3(t), "-m", "venv", "--without-pip", there)))
	for _, from := range []string{home, there} { // YR_CONDA_HOME, and CONDA_PREFIX of an activated environment
		e, err := s.Get(t.Context(), Want{Conda: &Conda{Home: from, Name: "there"}}, func(string) {})
		require.NoError(t, err)
		require.Equal(t, filepath.Join(there, "bin", "python"), e.Interpreter)
	}
	_, err := s.Get(t.Context(), Want{Conda: &Conda{Home: home, Name: "gone"}}, func(string) {})
	require.ErrorContains(t, err, `environment "gone" of `+home+` has no Python`)
	_, err = s.Get(t.Context(), Want{Conda: &Conda{Home: "/nowhere", Name: "there"}}, func(string) {})
	require.ErrorContains(t, err, "there is no conda in /nowhere on this node")
}
