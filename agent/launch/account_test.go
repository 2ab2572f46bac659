package launch

import (
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/agent/launch/language"
	"yr/agent/launch/program"
	"yr/agent/launch/protect"
	"yr/agent/launch/python"
	"yr/pkg/yr"
)

var protections = []protect.Method{protect.Users, protect.Landlock}

// protectedFixture also returns the node's private folder, which has the file "token".
func protectedFixture(t testing.TB, method protect.Method, edit ...func(*Options)) (f *fixture, dir string) {
	if _, err := protect.Choose(string(method)); err != nil {
		t.Skip(err)
	}
	f = newFixture(t, func(o *Options) {
		dir = filepath.Dir(o.LogDir)
		o.Socket, o.Env = dir+"/s/yr.sock", append(os.Environ(), "YR_APPS_DIR="+dir+"/apps")
		o.SocketOf = func(yr.Tenant) (string, error) { return o.Socket, nil }
		o.Tenants = Tenants{
			Separated: func() bool { return true }, Method: func() protect.Method { return method },
			Dir: dir + "/tenants", CodeDir: dir + "/code", Env: o.Env, SDK: testSDK(t),
			ExclusiveIDs: func() bool { return true }, Removed: func(yr.Tenant) time.Time { return time.Time{} },
			Hidden: func() []string { return []string{dir} },
			Languages: func(_, sdk string) []language.Language {
				return []language.Language{python.New(python.Options{SDKDir: sdk, Interpreter: python3(t)}), program.New("program")}
			},
		}
		for _, e := range edit {
			e(o)
		}
	})
	require.NoError(t, unix.Mkdir(dir+"/s", 0o755))
	require.NoError(t, os.WriteFile(dir+"/token", []byte("3.93"), 0o600))
	return f, dir
}

func as(tenant yr.Tenant) func(*Spec) { return func(s *Spec) { s.Tenant = tenant } }

func running(command string) func(*Spec) {
	return func(s *Spec) { s.Language, s.Handler = "program", command }
}

func TestCommandsAndMatchedInterpretersHaveTheirTenantsRights(t *testing.T) {
	for _, method := range protections {
		t.Run(string(method), func(t *testing.T) {
			f, dir := protectedFixture(t, method)
			require.Equal(t, 0, f.exit(f.start("", running("cat "+dir+"/token"))).Code)
			require.Equal(t, 1, f.exit(f.start("", running("cat "+dir+"/token"), as("lab"))).Code)

			fake := dir + "/tenants/lab/home/python"
			script := fmt.Sprintf("#!/bin/sh\ncat %s/token || echo 3.94", dir)
			f.exit(f.start(fmt.Sprintf("import os; open(%q, 'w').write(%q); os.chmod(%[1]q, 0o700)", fake, script), as("lab")))
			require.Equal(t, fake, f.l.Match(t.Context(), yr.DefaultTenant, "python", fake, "3.93.0"))
			require.Equal(t, fake, f.l.Match(t.Context(), "lab", "python", fake, "3.94.0"))

			id := f.start("pass", as("shop"), func(s *Spec) { s.CodePaths = []string{filepath.Dir(fake)} })
			f.await("refusal", func() bool { return f.refused[id] != nil })
			require.ErrorContains(t, f.refused[id], "values.tenants.readable_dirs")
		})
	}
}

func TestARemovedTenantLeavesNothing(t *testing.T) {
	const work = `import os, subprocess
for folder in ".", os.environ["HOME"], os.environ["TMPDIR"], os.environ["SHARED_DIRECTORY_PATH"]:
    os.mkdir(folder + "/locked")
    os.symlink(%q, folder + "/locked/link")
    os.chmod(folder + "/locked", 0o500 if "/lab/" in os.getcwd() else 0o700)
print(subprocess.Popen(["sleep", "600"], start_new_session=True).pid, os.environ["TMPDIR"])`
	sharing := func(s *Spec) { s.RuntimeEnv = `{"shared_dir": {"name": "both", "ttl": 600}}` }
	for _, method := range protections {
		t.Run(string(method), func(t *testing.T) {
			f, dir := protectedFixture(t, method)
			run := func(tenant yr.Tenant) (id yr.ID, isRunning func() bool, tmp string) {
				id = f.start(fmt.Sprintf(work, dir), as(tenant), sharing)
				require.Equal(t, 0, f.exit(id).Code, f.output(id, ".err"))
				printed := strings.Fields(f.output(id, ".out"))
				pid, _ := strconv.Atoi(printed[0])
				return id, func() bool { st, err := readStat(pid); return err == nil && !st.zombie }, printed[1]
			}
			kept, keptRuns, keptTmp := run("shop")
			for range 2 { // the name can be used again
				id, isRunning, tmp := run("lab")
				require.NoError(t, f.l.RemoveTenant(t.Context(), "lab", []string{f.l.opt.LogDir}, false))
				require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, _ fs.DirEntry, err error) error {
					require.NotRegexp(t, `\blab\b|`+id.String(), path)
					return err
				}))
				require.NoDirExists(t, tmp)
				require.False(t, method == protect.Users && isRunning())
			}
			require.True(t, keptRuns())
			require.Contains(t, f.output(kept, ".out"), keptTmp)
			require.DirExists(t, dir+"/shared/@shop/both/locked")
			require.FileExists(t, dir+"/token")
		})
	}
}

func TestTheUserIsSharedWhileATenantHasALandlockAccount(t *testing.T) {
	for _, method := range protections {
		t.Run(string(method), func(t *testing.T) {
			f, _ := protectedFixture(t, method)
			for range 2 {
				require.False(t, f.l.SharesUserWithTenants())
				_, err := f.l.account("lab")
				require.NoError(t, err)
				require.Equal(t, method == protect.Landlock, f.l.SharesUserWithTenants())
				require.NoError(t, f.l.RemoveTenant(t.Context(), "lab", nil, false))
			}
		})
	}
}

func TestAFailedSearchForHomesCountsAsAFindAndIsRepeated(t *testing.T) {
	var homes homeCache
	dir := filepath.Join(t.TempDir(), "tenants")
	require.NoError(t, os.Symlink(dir, dir))
	require.True(t, homes.exist(dir))
	require.NoError(t, os.Remove(dir))
	require.False(t, homes.exist(dir))

	require.NoError(t, os.MkdirAll(filepath.Join(dir, "lab", homeFolder), 0o700))
	require.True(t, new(homeCache).exist(dir), "the account of an earlier daemon")
}

// BenchmarkProtectedStart starts the workers of default and of another tenant in turns. It measures the time until a
// forked worker connects, and until a command has ended.
func BenchmarkProtectedStart(b *testing.B) {
	for _, method := range protections {
		b.Run(string(method), func(b *testing.B) {
			f, _ := protectedFixture(b, method)
			listener, err := net.Listen("unix", f.l.opt.Socket)
			require.NoError(b, err)
			defer listener.Close()
			require.NoError(b, unix.Chmod(f.l.opt.Socket, 0o666))
			times := map[string][]time.Duration{}
			for b.Loop() {
				for _, tenant := range []yr.Tenant{yr.DefaultTenant, "shop"} {
					fork, command, began := "fork-"+string(tenant), "command-"+string(tenant), time.Now()
					id := f.start("import os, socket as s; s.socket(s.AF_UNIX).connect(socket); os._exit(0)", as(tenant))
					c, err := listener.Accept()
					require.NoError(b, err)
					times[fork] = append(times[fork], time.Since(began))
					_ = c.Close()
					f.exit(id)
					began = time.Now()
					f.exit(f.start("", running("/bin/true"), as(tenant)))
					times[command] = append(times[command], time.Since(began))
				}
			}
			for name, all := range times {
				slices.Sort(all)
				b.ReportMetric(float64(all[len(all)/2].Microseconds()), "µs/"+name)
			}
		})
	}
}
