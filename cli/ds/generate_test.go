package ds

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"text/template"

	sprig "github.com/go-task/slim-sprig/v3"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

func quiet() Log { return Log{Out: io.Discard, Err: io.Discard} }

func TestGeneratedFiles(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, GenerateConfig(dir, quiet()))
	given, err := ReadConfig(filepath.Join(dir, "worker_config.json"))
	require.NoError(t, err)
	require.Equal(t, Worker.Keys(), given, "what is written can be read")
	_, err = ReadMachines(filepath.Join(dir, "cluster_config.json"))
	require.NoError(t, err)
	require.NoError(t, GenerateConfig(dir, quiet()), "again")

	require.NoError(t, GenerateProject(dir, quiet()))
	for _, name := range []string{"CMakeLists.txt", "README.md", "include", "lib", "kv_cache_example.cpp", "run.sh"} {
		_, err := os.Stat(filepath.Join(dir, "cpp_template", name))
		require.NoError(t, err)
	}
	require.ErrorContains(t, GenerateProject(dir, quiet()), "exists already")
	require.ErrorContains(t, GenerateConfig(filepath.Join(dir, "absent"), quiet()), "is not a directory")
	require.ErrorContains(t, GenerateConfig("/etc", quiet()), "outside allowed directory")
}

// The entry scripts hand a worker flags that it knows.
func TestEntryScripts(t *testing.T) {
	for _, mode := range []string{"daemonset", "deployment"} {
		t.Run(mode, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, GenerateEntry(dir, mode, quiet()))
			script := filepath.Join(dir, "entrypoint.sh")
			st, err := os.Stat(script)
			require.NoError(t, err)
			require.Equal(t, os.FileMode(0o500), st.Mode().Perm())

			worker := filepath.Join(dir, Worker.Name)
			require.NoError(t, os.WriteFile(worker, []byte("#!/bin/sh\nprintf '%s\\n' \"$@\"\n"), 0o700)) //nolint:gosec // a program
			c := exec.Command(script, "--v=1")
			c.Env = []string{"PATH=" + dir + ":/usr/bin:/bin", "HOST_IP=10.0.0.1", "POD_IP=10.0.0.1", "ETCD_ADDRESS=e:2379"}
			out, err := c.CombinedOutput()
			require.NoError(t, err, string(out))
			o, err := Worker.parseFlags(strings.Fields(string(out)))
			require.NoError(t, err)
			require.NoError(t, o.check())
			require.Equal(t, "10.0.0.1:31501", o.Get("worker_address"))
			require.Equal(t, "1", o.Get("v"))

			c = exec.Command(script)
			c.Env = []string{"PATH=/usr/bin:/bin", "HOST_IP=10.0.0.1", "POD_IP=10.0.0.1"}
			out, err = c.CombinedOutput()
			require.Error(t, err)
			require.Contains(t, string(out), "name the etcd")
		})
	}
}

// The chart, rendered with the functions of Helm that it uses, is a DaemonSet whose
// worker gets flags that it knows.
func TestChart(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, GenerateChart(dir, quiet()))
	chart := filepath.Join(dir, "datasystem-helm-chart")
	var values map[string]any
	text, err := os.ReadFile(filepath.Join(chart, "values.yaml"))
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(text, &values))
	values["image"], values["etcdAddress"] = "yr:1", "e:2379"
	values["flags"], values["nodeSelector"] = []any{"--l2_cache_type=sfs"}, map[string]any{"disk": "ssd"}

	values["allowedUsers"], values["sharedClaim"] = []any{1000.0, 1000660000.0}, "checkpoints" // Helm reads numbers as floats

	chartTemplate := template.New("daemonset.yaml").Option("missingkey=zero").Funcs(sprig.TxtFuncMap())
	_, err = chartTemplate.Funcs(template.FuncMap{
		"include": func(name string, data any) (string, error) {
			var out strings.Builder
			err := chartTemplate.ExecuteTemplate(&out, name, data)
			return out.String(), err
		},
		"fromYaml": func(text string) (m map[string]any, _ error) { return m, yaml.Unmarshal([]byte(text), &m) },
		"required": func(why string, v any) (any, error) {
			if v == "" {
				return nil, fmt.Errorf("%s", why)
			}
			return v, nil
		},
	}).ParseGlob(filepath.Join(chart, "templates", "*"))
	require.NoError(t, err)
	var out bytes.Buffer
	require.NoError(t, chartTemplate.Execute(&out, map[string]any{"Values": values, "Release": map[string]any{"Name": "ds"}}))

	require.Contains(t, out.String(), "--allowed_users=1000,1000660000")
	require.Contains(t, out.String(), `claimName: "checkpoints"`)

	var set struct {
		Kind string
		Spec struct {
			Template struct {
				Spec struct {
					HostNetwork  bool              `yaml:"hostNetwork"`
					NodeSelector map[string]string `yaml:"nodeSelector"`
					Containers   []struct {
						Image   string
						Command []string
					}
				}
			}
		}
	}
	require.NoError(t, yaml.Unmarshal(out.Bytes(), &set), out.String())
	pod := set.Spec.Template.Spec
	require.Equal(t, "DaemonSet", set.Kind)
	require.True(t, pod.HostNetwork)
	require.Equal(t, map[string]string{"disk": "ssd"}, pod.NodeSelector)
	require.Equal(t, "yr:1", pod.Containers[0].Image)
	require.Equal(t, Worker.Name, pod.Containers[0].Command[0])
	o, err := Worker.parseFlags(pod.Containers[0].Command[1:])
	require.NoError(t, err)
	require.Equal(t, "e:2379", o.Get("etcd_address"))
	require.Equal(t, "sfs", o.Get("l2_cache_type"))
	require.Equal(t, "$(HOST_IP):31501", o.Get("worker_address"), "Kubernetes puts the address in")

	for _, table := range []string{"global.flags", "global.secretFlags", "global.fileFlags"} {
		var flags map[string]string
		require.NoError(t, yaml.Unmarshal([]byte(chartTemplate.Lookup(table).Root.String()), &flags))
		for value, flag := range flags {
			_, err := Worker.parseFlags([]string{"--" + flag + "=1"})
			require.NoError(t, err, "global.%s", value)
		}
	}
}
