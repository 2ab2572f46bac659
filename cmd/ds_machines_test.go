package cmd

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// ssh and scp for machines that are addresses of this one. Each has a home, and a
// disk of its own: "shared" in a path is the directory of the machine that is meant.
const (
	fakeSSH = `#!/bin/bash
while [[ $1 == -* ]]; do shift 2; done
machine=${1#*@}
[[ -d $ROOT/$machine ]] || { echo "ssh: connect to host $machine port 22: No route to host" >&2; exit 255; }
cd "$ROOT/$machine" && HOME=$PWD exec bash -c "${2//$ROOT\/shared/$ROOT/$machine}"
`
	fakeSCP = `#!/bin/bash
files=()
while [[ $# -gt 0 ]]; do
  case $1 in
    -o | -i) shift ;;
    -q) ;;
    -r) files+=(-r) ;;
    *@*:*) machine=${1#*@} path=${1#*:} machine=${machine%%:*}
      [[ $path == /* ]] || path=$ROOT/shared/$path
      files+=("${path//$ROOT\/shared/$ROOT/$machine}") ;;
    *) files+=("$1") ;;
  esac
  shift
done
exec cp "${files[@]}"
`
)

// machines are two addresses of this machine, reached through a ssh that needs no
// network. dscli is in the PATH of whoever logs in there.
func machines(t *testing.T, nodes ...string) (h *dsHost, shared string) {
	t.Helper()
	h = newDSHost(t)
	self, err := os.Executable()
	require.NoError(t, err)
	bin := filepath.Join(h.dir, "bin")
	require.NoError(t, os.Mkdir(bin, 0o700))
	require.NoError(t, os.Symlink(self, filepath.Join(bin, dscli)))
	for name, text := range map[string]string{"ssh": fakeSSH, "scp": fakeSCP} {
		require.NoError(t, os.WriteFile(filepath.Join(bin, name), []byte(text), 0o700)) //nolint:gosec // a program
	}
	for _, node := range nodes {
		one := &dsHost{t: t, dir: filepath.Join(h.dir, node)}
		require.NoError(t, os.Mkdir(one.dir, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(one.dir, ".profile"), []byte("PATH="+bin+":$PATH\n"), 0o600))
		t.Cleanup(one.kill)
	}
	h.env = append(os.Environ(), "ROOT="+h.dir, "PATH="+bin+":"+os.Getenv("PATH"))
	return h, filepath.Join(h.dir, "shared")
}

func TestWorkersOfSeveralMachines(t *testing.T) {
	const one, two = "127.0.0.1", "127.0.0.2"
	h, shared := machines(t, one, two)
	_, port, _ := net.SplitHostPort(freeAddress(t))
	membership := freeAddress(t)
	h.ok("generate_config", "-o", h.dir)
	write := func(name, text string) string {
		path := filepath.Join(h.dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o700)) //nolint:gosec // a program, once
		return path
	}
	write("worker_config.json", fmt.Sprintf(`{"metastore_address": {"value": %q}, "shared_memory_size_mb": {"value": 64}, "logfile_mode": {"value": 384}}`, membership))
	file := write("cluster.json", fmt.Sprintf(`{"ssh_auth": {"ssh_user_name": "me"}, "worker_config_path": "worker_config.json",
		"worker_nodes": [%q, %q], "worker_port": %s, "metastore_head_node": %q}`, one, two, port, one))

	up := h.run("up", "-f", file, "-t", "60", "-d", shared)
	require.Equal(t, 0, up.status, up.err)
	out := up.out
	for _, node := range []string{one, two} {
		require.Contains(t, up.err, "[WARNING] "+node+": --logfile_mode has no effect")
		require.Contains(t, out, "[INFO] Start worker service @ "+node+":"+port+" success.")
		require.FileExists(t, filepath.Join(h.dir, node, "datasystem/probe/ready"))
		st, err := os.Stat(filepath.Join(h.dir, node, ".worker_config_"+node+".json"))
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), st.Mode().Perm(), "it may hold secrets")
	}
	eventually(t, "the workers know each other", func() bool {
		var answer struct {
			Nodes []struct {
				Address string   `json:"worker_address"`
				Ranges  []string `json:"hash_ranges"`
			}
		}
		out := h.run("query", "cluster", "--coordinator_address", two+":"+port).out
		return json.Unmarshal([]byte(out), &answer) == nil && len(answer.Nodes) == 2 && answer.Nodes[1].Address == two+":"+port && len(answer.Nodes[1].Ranges) > 0
	})

	script := write("which.sh", "#!/bin/sh\necho I am $(basename $PWD)\n")
	out = h.ok("runscript", "-f", file, script)
	require.Contains(t, out, "node "+two+":\nI am "+two+"\n")

	h.ok("collect_log", "-f", file, "-d", filepath.Join(shared, "datasystem/logs"), "-o", filepath.Join(h.dir, "logs"))
	for _, node := range []string{one, two} {
		require.FileExists(t, filepath.Join(h.dir, "logs", node, "logs/datasystem_worker.log"))
	}

	require.Contains(t, h.ok("down", "-f", file), "[INFO] Stop worker service @ "+two+":"+port+" success.")
	r := h.run("down", "-f", file)
	require.Equal(t, 1, r.status, "none is left")
	require.Contains(t, r.err, "node "+one+": ssh: [ERROR] find the worker: No matching process found for worker_address="+one+":"+port)
	require.Contains(t, r.err, "2 of 2 nodes failed")

	lost := write("lost.json", `{"worker_nodes": ["127.0.0.3"]}`)
	r = h.run("runscript", "-f", lost, script)
	require.Equal(t, 1, r.status)
	require.Contains(t, r.err, "node 127.0.0.3: ")
}
