package test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestSandboxesWithYrcli(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, "--token", harness.Token)
	// shell runs a line in which "$@" is yrcli.
	shell := func(line string) harness.Result {
		return c.Command("env", "PATH="+strings.TrimSuffix(harness.Binary(t), "/yr")+":/usr/bin:/bin", "sh", "-c", line, "sh",
			harness.Python(t), "-m", "yr.cli.scripts", "--server-address", c.Address(), "--jwt-token", harness.Token).Wait()
	}
	yrcli := commandLine(t, func(args ...string) harness.Result { return shell(`"$@" ` + strings.Join(args, " ")) })
	id := strings.Fields(yrcli("sandbox create --namespace shop --name box --port 8080", 0, `instance_id=\S+\nport 8080: http://`))[0]
	id = strings.TrimPrefix(id, "instance_id=")
	yrcli("sandbox list --namespace shop", 0, id+" +shop +box")
	yrcli("--user other exec "+id+" true", 1, "has no sandbox")

	for _, row := range []struct {
		line, out, err string
		status         int
	}{
		{`"$@" exec ` + id + ` 'cat; echo out; echo err >&2; exit 3'`, "out\n", "err\n", 3},
		{`seq 100000 | "$@" exec -i box cat | tail -1`, "100000\n", "", 0},
		{`echo word | "$@" exec -it box 'read w; stty size </dev/tty' | tail -1`, "24 80\r\n", "", 0},
		{`"$@" exec box yes | head -1`, "y\n", "", 0},
	} {
		r := shell(row.line)
		require.Equal(t, []any{row.out, row.err, row.status}, []any{r.Out, r.Err, r.Code}, row.line)
	}
	dir := harness.Folder(t, map[string]string{"data/deep/x": "there and back"})
	yrcli("cp "+dir+"/data box:renamed", 0, "^$")
	yrcli("cp box:renamed/deep "+dir, 0, "^$")
	require.FileExists(t, dir+"/deep/x")
	yrcli("cp box:nothing "+dir, 1, "No such file")
	yrcli("sandbox delete box", 0, "is deleted")
	yrcli("sandbox query "+id, 1, "has no sandbox")
}
