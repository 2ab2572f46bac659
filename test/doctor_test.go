package test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestDoctor(t *testing.T) {
	t.Parallel()
	m := harness.NewMachine(t)
	// finds runs the doctor at the end of a line; each pattern matches "STATUS CHECK: FOUND -> ADVICE" of a finding.
	finds := func(before string, code int, patterns ...string) {
		t.Helper()
		r := m.Begin(admin, "exec 3>&1 >&2; "+before+" yr doctor -o json >&3").Wait()
		require.Equal(t, code, r.Code, "%s", r)
		var report struct {
			Findings []struct{ Check, Status, Found, Advice string }
		}
		require.NoError(t, json.Unmarshal([]byte(r.Out), &report), "%s", r)
		all := ""
		for _, f := range report.Findings {
			require.Equal(t, f.Status != "ok", f.Advice != "", "%v", f)
			all += f.Status + " " + f.Check + ": " + f.Found + " -> " + f.Advice + "\n"
		}
		for _, pattern := range patterns {
			require.Regexp(t, pattern, all)
		}
	}
	finds("", 0, "ok kernel", "ok node: none runs", "ok python", "ok package: .*/opt/yr", "data: /var/lib/yr/data")
	require.Empty(t, m.Must(admin, "find /tmp /var/lib -mindepth 1"), "it changes nothing")
	require.Contains(t, m.Must(harness.Homeless, "yr doctor || true"), "/data cannot be written")
	finds("mkdir /tmp/yr_sessions; ln -s /home/0/disk /tmp/yr_sessions/data;", 1, "problem node: .*/home/0/disk, which is not there")
	m.Must(admin, "rm -r /tmp/yr_sessions")
	finds("YR_PYTHON=/bin/false", 1, "problem python: /bin/false")
	finds("python3 -m venv --without-pip ~/bare; PYTHONPATH= YR_PYTHON=~/bare/bin/python", 1, "problem python: .*pip install cloudpickle msgpack")
	finds("strace -f -o /dev/null -e inject=memfd_create:error=EPERM", 1, "problem kernel: .*memfd_create")

	finds(`prlimit --nofile=512 yr start --master -s 'values.data_dir="/tmp/data"' -s values.tls.enable=true -s values.memory_num=100000000;`, 0,
		"ok node: .* runs as master", "warning limits: .*of 512 open files", "warning limits: .*values.memory_num", "warning data: /tmp/data may not last",
		"ok second level: .*records", "warning access: .*enable_function_token_auth.*public_port", "warning settings: .*values.tls.enable")
	finds(`yr stop; yr start --master -s values.frontend.enable_function_token_auth=true -s 'ds_worker.args.l2_cache_type="none"';`, 0,
		"ok access: requests over TCP need the token", "warning second level")

	m.Python(admin, `
import base64, hashlib, pathlib
for name, text in {"openyuanrong": b"ours", "other": b"theirs"}.items():
    pathlib.Path("/opt/yr/shared.py").write_bytes(text)
    about = pathlib.Path(f"/opt/{name}-1.dist-info")
    about.mkdir()
    (about / "METADATA").write_text(f"Name: {name}\nVersion: 1\n")
    digest = base64.urlsafe_b64encode(hashlib.sha256(text).digest()).decode().rstrip("=")
    (about / "RECORD").write_text(f"yr/shared.py,sha256={digest},{len(text)}\n")
`)
	finds("", 1, "problem package: .*/opt/yr/shared.py.*pip uninstall other")
	finds("printf ours >/opt/yr/shared.py;", 0, "warning package: .*also belong to other")

	m.Must(admin, "yr stop; rm -r /tmp/yr_sessions")
	m.Must(ada, `printf '#!/bin/sh\ntouch ~/ran\nexec python3 "$@"' >~/python; chmod +x ~/python; YR_PYTHON=~/python yr start --master`)
	finds("", 0, "ok node: .* runs as master", "warning python: .*another user's")
	m.Must(admin, "test ! -e ~/ran")
}
