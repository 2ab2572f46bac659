package launch

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/agent/launch/protect"
	"yr/test/harness/known"
	"yr/test/harness/seeds"
)

// answerWithFiles is a worker that answers each path with the file's text, or with an empty line.
const answerWithFiles = `import socket as s
connection = s.socket(s.AF_UNIX)
connection.connect(socket)
for line in connection.makefile():
    try:
        text = open(line.strip()).read()
    except OSError:
        text = ""
    connection.sendall(text.encode() + b"\n")`

// hiddenFixture has a public folder, in which some paths are hidden from tenants.
type hiddenFixture struct {
	*fixture
	top      string
	listener *net.UnixListener
}

func newHiddenFixture(t *testing.T, method protect.Method, hidden ...string) *hiddenFixture {
	umask := unix.Umask(0o022)
	t.Cleanup(func() { unix.Umask(umask) })
	h := &hiddenFixture{top: t.TempDir()}
	require.NoError(t, unix.Chmod(filepath.Dir(h.top), 0o755))
	h.fixture, _ = protectedFixture(t, method, func(o *Options) {
		paths := o.Tenants.Hidden()
		for _, name := range hidden {
			paths = append(paths, h.top+"/"+name)
		}
		o.Tenants.Hidden = func() []string { return paths }
		o.Tenants.Readable = []string{h.top, h.top + "/folder/open"}
	})
	var err error
	h.listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: h.l.opt.Socket})
	require.NoError(t, err)
	t.Cleanup(func() { _ = h.listener.Close() })
	require.NoError(t, unix.Chmod(h.l.opt.Socket, 0o666))
	return h
}

// newWorker returns a function that reads a file as a new worker of a tenant.
func (h *hiddenFixture) newWorker() (read func(name string) string) {
	h.pid(h.start(answerWithFiles, as("lab")))
	require.NoError(h.t, h.listener.SetDeadline(time.Now().Add(patience)))
	connection, err := h.listener.Accept()
	require.NoError(h.t, err)
	h.t.Cleanup(func() { _ = connection.Close() })
	answers := bufio.NewReader(connection)
	return func(name string) string {
		fmt.Fprintln(connection, h.top+"/"+name)
		text, err := answers.ReadString('\n')
		require.NoError(h.t, err)
		return strings.TrimSpace(text)
	}
}

// write creates files and their folders. Each file has its own base name as its text.
func (h *hiddenFixture) write(names ...string) {
	for _, name := range names {
		require.NoError(h.t, os.MkdirAll(filepath.Dir(h.top+"/"+name), 0o755))
		require.NoError(h.t, os.WriteFile(h.top+"/"+name, []byte(filepath.Base(name)), 0o644)) //nolint:gosec // for all users
	}
}

func (h *hiddenFixture) remove(name string) { require.NoError(h.t, os.RemoveAll(h.top+"/"+name)) }

func (h *hiddenFixture) rename(from, to string) {
	require.NoError(h.t, os.Rename(h.top+"/"+from, h.top+"/"+to))
}

func (h *hiddenFixture) link(name, target string) {
	require.NoError(h.t, os.Symlink(target, h.top+"/draft"))
	h.rename("draft", name)
}

func TestHiddenPathsStayHiddenWhileTheyAreReplaced(t *testing.T) {
	secrets := []string{"file", "folder/key", "parent/deep/key", "link", "current/key", "later/deep/key"}
	changes := map[int]func(h *hiddenFixture, fresh string){ // fresh is an unused name
		0: func(h *hiddenFixture, fresh string) { h.write(fresh); h.rename(fresh, "file") },
		1: func(h *hiddenFixture, _ string) { h.remove("file"); h.write("file") },
		2: func(h *hiddenFixture, _ string) { h.remove("file"); h.newWorker(); h.write("file") },
		3: func(h *hiddenFixture, _ string) { h.remove("folder"); h.write("folder/key") },
		4: func(h *hiddenFixture, fresh string) {
			h.write(fresh + "/key")
			h.rename("folder", fresh+".old")
			h.rename(fresh, "folder")
		},
		5: func(h *hiddenFixture, fresh string) { h.rename("parent", fresh); h.write("parent/deep/key") },
		6: func(h *hiddenFixture, _ string) { h.remove("parent"); h.write("parent/deep/key") },
		7: func(h *hiddenFixture, fresh string) { h.write(fresh); h.link("link", fresh) },
		8: func(h *hiddenFixture, fresh string) { h.write(fresh + "/key"); h.link("current", h.top+"/"+fresh) },
		9: func(h *hiddenFixture, _ string) { h.remove("later"); h.write("later/deep/key") },
	}
	for _, method := range protections {
		t.Run(string(method), func(t *testing.T) {
			seeds.Run(t, 1, func(t *testing.T, seed uint64) {
				h := newHiddenFixture(t, method, "file", "folder", "parent/deep/key", "link", "current/key", "later/deep")
				h.write("file", "folder/key", "parent/deep/key", "target", "first/key", "public/notes")
				h.link("link", "target")
				h.link("current", "first")
				running := []func(string) string{h.newWorker()}
				for step, change := range rand.New(rand.NewPCG(seed, 0)).Perm(len(changes)) {
					changes[change](h, fmt.Sprint("fresh", step))
					for _, name := range secrets {
						for i, read := range running {
							what := fmt.Sprintf("worker %d loses %s after change %d", i, name, change)
							if method == protect.Landlock {
								require.Empty(t, read(name), what)
							}
							eventually(t, what, func() bool { return read(name) == "" })
						}
					}
					changes[change](h, fmt.Sprint("again", step))
					running = append(running, h.newWorker())
					for _, name := range secrets {
						require.Empty(t, running[step+1](name), "a new worker reads %s after change %d", name, change)
					}
				}
				h.write("public/draft")
				h.rename("public/draft", "public/notes")
				for _, read := range running {
					require.Equal(t, "draft", read("public/notes"))
				}
			})
		})
	}
}

func TestAPathThatIsCreatedLaterIsHiddenFromRunningWorkers(t *testing.T) {
	for _, method := range protections {
		t.Run(string(method), func(t *testing.T) {
			h := newHiddenFixture(t, method, "later")
			h.write("notes")
			read := h.newWorker()
			h.write("later")
			eventually(t, "the worker loses the file", func() bool { return read("later") == "" })
			require.Equal(t, "notes", read("notes"))
		})
	}
}

func TestUsersKeepWhatLiesBesideAndInsideAReplacedPath(t *testing.T) {
	h := newHiddenFixture(t, protect.Users, "folder")
	h.write("notes", "folder/key", "folder/open/page")
	read := h.newWorker()
	h.write("draft", "next/key", "next/open/other")
	h.rename("draft", "notes")
	h.rename("folder", "old")
	h.rename("next", "folder")
	eventually(t, "the new folder is covered", func() bool {
		return read("folder/key") == "" && read("folder/open/other") == "other"
	})
	require.Equal(t, "draft", read("notes"))
}

// A rule of Landlock stays with its file, and cannot be taken from a running process.
func TestLandlockHidesAReadableFileThatGetsAHiddenNameFromNewWorkers(t *testing.T) {
	h := newHiddenFixture(t, protect.Landlock, "file")
	h.write("file", "draft")
	earlier := h.newWorker()
	h.rename("draft", "file")
	require.Empty(t, h.newWorker()("file"))
	read := earlier("file")
	known.Fault(t, "landlock-renamed-file", func(t require.TestingT) { require.Empty(t, read) })
}

func TestLandlockLetsAWorkerCreateAFileBesideAHiddenPathThatDoesNotExist(t *testing.T) {
	top := t.TempDir()
	f, _ := protectedFixture(t, protect.Landlock, func(o *Options) {
		hidden := append(o.Tenants.Hidden(), top+"/shared/absent")
		o.Tenants.Hidden = func() []string { return hidden }
		o.Tenants.Writable = []string{top + "/shared", top + "/other"}
	})
	require.NoError(t, os.Mkdir(top+"/shared", 0o700))
	require.NoError(t, os.Mkdir(top+"/other", 0o700))
	f.start(fmt.Sprintf("import os\nos.system('cd %s; touch shared/new; touch other/new')", top), as("lab"))
	eventually(t, "the worker has tried both folders", func() bool { return unix.Access(top+"/other/new", unix.F_OK) == nil })
	known.Fault(t, "landlock-refuses-new-files", func(t require.TestingT) { require.FileExists(t, top+"/shared/new") })
}
