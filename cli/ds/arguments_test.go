package ds

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/cli"
	"yr/pkg/config"
)

func TestArgumentsArePairs(t *testing.T) {
	for _, row := range []struct {
		name string
		args []string
		want []Setting
		says string
	}{
		{"pairs", []string{"--a", "1", "--b_c", "x=y"}, []Setting{{"a", "1"}, {"b_c", "x=y"}}, ""},
		{"a pair in one word", []string{"--a=1"}, []Setting{{"a", "1"}}, ""},
		{"a negative number is a value", []string{"--io_thread_nice", "-5"}, []Setting{{"io_thread_nice", "-5"}}, ""},
		{"a name at the end", []string{"--a", "1", "--b"}, nil, "Param b is missing a value"},
		{"a name after a name", []string{"--a", "--b", "1"}, nil, "Param a is missing a value"},
		{"a value alone", []string{"a", "1"}, nil, "No parameter name specified: a"},
		{"an option of start", []string{"--a", "1", "-t", "5"}, nil, "No parameter name specified: -t"},
	} {
		t.Run(row.name, func(t *testing.T) {
			got, err := ParseArguments(row.args)
			if row.says != "" {
				require.ErrorContains(t, err, row.says)
				return
			}
			require.NoError(t, err)
			require.Equal(t, row.want, got)
		})
	}
}

func TestAWorkerHasOneBackend(t *testing.T) {
	for _, row := range []struct {
		name  string
		given []Setting
		says  string
	}{
		{"etcd", []Setting{{"etcd_address", "127.0.0.1:2379"}}, ""},
		{"none", nil, "Missing required: one of coordinator_address, etcd_address, metastore_address"},
		{"two", []Setting{{"etcd_address", "a:1"}, {"metastore_address", "b:1"}}, "Only one coordination backend can be specified, but there are etcd_address and metastore_address"},
		{"no address of its own", []Setting{{"worker_address", ""}, {"etcd_address", "a:1"}}, "Missing required: worker_address"},
		{"a command in a value", []Setting{{"etcd_address", "a:1;reboot"}}, "Input contains potential command-injection characters"},
		{"events", []Setting{{"etcd_address", "a:1"}, {"kv_events_config", `{"bind_endpoint": "tcp://*:5555"}`}}, "command-injection"},
		{"harmless events", []Setting{{"etcd_address", "a:1"}, {"kv_events_config", `{"bind_endpoint": "tcp://0.0.0.0:5555", "dp_rank": 1}`}}, ""},
		{"events that are none", []Setting{{"etcd_address", "a:1"}, {"kv_events_config", "[1]"}}, "must be a JSON object"},
	} {
		t.Run(row.name, func(t *testing.T) {
			err := Worker.complete(row.given).check()
			if row.says == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, row.says)
		})
	}
}

func TestBothServicesGetWhatTheyKnow(t *testing.T) {
	coordinator, worker, err := Split([]Setting{{"log_dir", "./x"}, {"shared_memory_size_mb", "64"}, {"coordinator_raft_data_dir", "./r"}})
	require.NoError(t, err)
	require.Equal(t, []Setting{{"log_dir", "./x"}, {"coordinator_raft_data_dir", "./r"}}, coordinator)
	require.Equal(t, []Setting{{"log_dir", "./x"}, {"shared_memory_size_mb", "64"}}, worker)
	_, _, err = Split([]Setting{{"shared_memory_size_m", "64"}})
	require.ErrorContains(t, err, "neither a coordinator nor a worker knows --shared_memory_size_m; did you mean --shared_memory_size_mb?")
}

func TestRelativePathsAreBelowHome(t *testing.T) {
	home := t.TempDir()
	o := Worker.complete([]Setting{{"etcd_address", "a:1"}, {"log_dir", "./yr_datasystem/logs"}, {"sfs_path", "/srv/shared"}})
	require.NoError(t, o.resolve(home, time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)))
	require.Equal(t, filepath.Join(home, "yr_datasystem_20260102030405/logs"), o.Get("log_dir"), "it is new at every start")
	require.Equal(t, filepath.Join(home, "datasystem/probe/ready"), o.Get("ready_check_path"))
	require.Equal(t, "/srv/shared", o.Get("sfs_path"))
	require.NotContains(t, o.flags(), "--sfs_path=")
	require.Contains(t, o.flags(), "--worker_address=127.0.0.1:31501", "by which dscli stop finds it")
	require.NotContains(t, o.flags(), "--shared_memory_size_mb=1024", "the worker knows its defaults")
}

func TestSecretsAreNotOnTheCommandLine(t *testing.T) {
	o := Worker.complete([]Setting{{"system_secret_key", "mine"}, {"etcd_password", "hers"}, {"etcd_username", "she"}})
	require.Contains(t, o.flags(), "--etcd_username=she")
	for _, flag := range o.flags() {
		require.NotRegexp(t, "mine|hers", flag)
	}
	for _, pair := range o.environment() {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
	there, err := Worker.parseFlags([]string{"--etcd_password=given"})
	require.NoError(t, err)
	there.takeSecrets()
	require.Equal(t, "mine", there.Get("system_secret_key"))
	require.Equal(t, "given", there.Get("etcd_password"), "a flag is stronger")
	require.Empty(t, os.Getenv("DATASYSTEM_SYSTEM_SECRET_KEY"), "descendants do not see it")
}

func TestSystemDirectoriesAreRefused(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(dir, "link")
	require.NoError(t, os.Symlink("/etc", link))
	for _, path := range []string{"/", "/etc", "/etc/x/y", "/usr/../proc/1", "/lib64", link, filepath.Join(link, "new")} {
		_, err := CheckPath(path)
		require.ErrorContains(t, err, "outside allowed directory", path)
	}
	for _, path := range []string{dir, "/etcetera", filepath.Join(dir, "not", "there")} {
		got, err := CheckPath(path)
		require.NoError(t, err)
		require.Equal(t, path, got)
	}
}

func TestOnlyTheServiceTakesAnyCharacterInASecret(t *testing.T) {
	o := Worker.complete([]Setting{{"etcd_address", "a:1"}, {"system_secret_key", "a*b!"}})
	require.NoError(t, o.check(secrets...))
	require.ErrorContains(t, o.check(), "command-injection")
	o.set("log_dir", "a*b")
	require.ErrorContains(t, o.check(secrets...), "command-injection")
}

func TestFlagsOfAService(t *testing.T) {
	for _, row := range []struct {
		name  string
		args  []string
		key   string
		value string
		says  string
	}{
		{"two dashes", []string{"--sfs_path=/s"}, "sfs_path", "/s", ""},
		{"one dash", []string{"-etcd_address=a:1"}, "etcd_address", "a:1", ""},
		{"a value of its own", []string{"-etcd_address", "a:1"}, "etcd_address", "a:1", ""},
		{"a switch alone", []string{"-authorization_enable", "--v=1"}, "authorization_enable", "true", ""},
		{"a switch that is off", []string{"--noenable_redirect"}, "enable_redirect", "false", ""},
		{"the last one counts", []string{"--v=1", "--v=2"}, "v", "2", ""},
		{"one that is not in the template", []string{"--liveness_check_path=/l"}, "liveness_check_path", "/l", ""},
		{"an unknown one", []string{"--shared_memory_size=1"}, "", "", "unknown flag --shared_memory_size; did you mean --shared_memory_size_mb?; `datasystem_worker --help` lists the flags"},
		{"a word", []string{"start"}, "", "", `"start" is no flag`},
		{"a number that is none", []string{"--shared_memory_size_mb=lots"}, "", "", "--shared_memory_size_mb=lots is no number"},
		{"neither true nor false", []string{"--enable_redirect=perhaps"}, "", "", "neither true nor false"},
		{"a missing value", []string{"--sfs_path"}, "", "", "--sfs_path=VALUE"},
	} {
		t.Run(row.name, func(t *testing.T) {
			o, err := Worker.parseFlags(row.args)
			if row.says != "" {
				require.ErrorContains(t, err, row.says)
				return
			}
			require.NoError(t, err)
			require.Equal(t, row.value, o.Get(row.key))
		})
	}
}

func TestWhatYrDoesNotHaveIsRefused(t *testing.T) {
	require.NoError(t, Worker.complete(nil).refuse(), "the template asks for nothing of it")
	for name := range refused {
		require.ErrorContains(t, Worker.complete([]Setting{{name, "true"}}).refuse(), "--"+name)
	}
}

func TestTemplatesAreComplete(t *testing.T) {
	require.Len(t, Worker.Keys(), 196+1, "those of openYuanrong, and second_holder")
	require.Len(t, Coordinator.Keys(), 29)
	for _, name := range pathKeys {
		_, ofWorker := Worker.Default(name)
		_, ofCoordinator := Coordinator.Default(name)
		require.True(t, ofWorker || ofCoordinator || name == "liveness_check_path", name)
	}
}

// A worker that has much to hand over is given the time.
func TestPatienceWithAWorkerThatEnds(t *testing.T) {
	usual := running{flags: map[string]string{}}
	require.Equal(t, 205600*time.Millisecond, Worker.patience(usual, nil))
	big := running{flags: map[string]string{"shared_memory_size_mb": "40960"}}
	require.Equal(t, 1204*time.Second, Worker.patience(big, []Setting{{"shared_memory_size_mb", "1"}}), "the running one knows best")
	require.Equal(t, 181*time.Second, Worker.patience(usual, []Setting{{"shared_memory_size_mb", "100"}, {"data_migrate_rate_limit_mb", "100"}}))
}

func TestEveryFlagHasAnEntry(t *testing.T) {
	for _, k := range slices.Concat(Worker.Keys(), Coordinator.Keys(), moreFlags) {
		_, ok := config.Explain("ds_worker.args." + k.Name)
		require.True(t, ok, "pkg/config/settings.toml has no row for --%s", k.Name)
	}
	require.Contains(t, string(described([]byte(`{"v": {"value": "0"}}`))), `"description": "1 or more: log details too."`)
}

func TestWarningsOfAService(t *testing.T) {
	warnings := func(s *Service, flags ...string) string {
		o, err := s.parseFlags(append(flags, "--coordinator_address=127.0.0.1:1"))
		require.NoError(t, err)
		c, err := o.config(&cli.Output{Err: io.Discard})
		require.NoError(t, err)
		settings, err := c.DataService()
		require.NoError(t, err)
		return strings.Join(settings.Warnings, "\n")
	}
	require.Empty(t, warnings(Worker))
	require.Empty(t, warnings(Coordinator))
	require.Empty(t, warnings(Worker, "--system_secret_key=s", "--tenant_access_key=a", "--tenant_secret_key=b", "--enable_lossless_data_exit_mode"))
	for _, flag := range []string{
		"--sc_encrypt_secret_key=hunter2", "--tenant_access_key=hunter2", "--tenant_secret_key=hunter2", "--system_data_key=hunter2", "--etcd_password=hunter2",
		"--authorization_enable", "--logfile_mode=384", "--rocksdb_write_mode=sync", "--enable_meta_replica", "--enable_cloud_service_token_rotation",
		"--sfs_path=/mnt/shared", "--obs_bucket=b", "--etcd_ca=ca.crt", "--bind_address=127.0.0.1:2",
	} {
		name, _, _ := strings.Cut(flag, "=")
		require.Contains(t, warnings(Worker, flag), name+" has no effect: ")
		require.NotContains(t, warnings(Worker, flag), "hunter2")
	}
	require.Contains(t, warnings(Worker, "--tenant_access_key=a", "--tenant_secret_key=b"), "set --system_secret_key too")
}

func TestNoErrorRepeatsASecret(t *testing.T) {
	for _, name := range secrets {
		_, split := ParseArguments([]string{"--" + name, "two", "hunter2"})
		_, dash := ParseArguments([]string{"-" + name + "=hunter2"})
		_, bare := Worker.parseFlags([]string{name + "=hunter2"})
		for _, err := range []error{split, dash, bare, Worker.complete([]Setting{{name, "hunter2!"}}).check(), Worker.complete([]Setting{{"x" + name, "hunter2!"}}).check()} {
			require.ErrorContains(t, err, name)
			require.NotContains(t, err.Error(), "hunter2")
		}
	}
}
