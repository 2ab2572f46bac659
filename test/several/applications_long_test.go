//go:build long

package several

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const (
	shopProject = `
[tool.yr]
name = "shop"
modules = ["shop"]
secrets = ["WORD"]
services.api = { entry = "shop:handler", initializer = "begin", resources = { c = 1 } }
`
	shopModule = `
import os, time, yr

@yr.task
def order():
    return os.environ["WORD"] + os.environ["YR_RELEASE"]

def begin(context):
    if "STALL" in os.environ:
        open(os.environ["STALL"], "w")
        time.sleep(600)

def handler(event, context):
    return open("price").read() + " " + order.start().result()
`
)

func TestLongAReleaseIsUndoneWhenItsNodeIsLost(t *testing.T) {
	t.Parallel()
	computer := harness.StartComputer(t, 3, 0)
	a, b, c := computer.Nodes[0], computer.Nodes[1], computer.Nodes[2]
	project := func(price int) string {
		return harness.Folder(t, map[string]string{"pyproject.toml": shopProject, "shop.py": shopModule, "price": fmt.Sprint("$", price)})
	}
	prints := func(want string, args ...string) {
		t.Helper()
		harness.Eventually(t, want, func() (bool, string) {
			got := b.Yr(args...)
			return strings.Contains(got.Out, want), got.Out + got.Err
		})
	}
	c.MustYr("secrets", "set", "WORD=release-", "--app", "shop")
	b.MustYr("deploy", project(1))
	prints("$1 release-1", "invoke", "shop/api")

	mark := filepath.Join(t.TempDir(), "starting")
	a.Command(harness.Binary(t), "deploy", project(2), "-e", "STALL="+mark, "--log-dir-prefix", a.Prefix)
	harness.Eventually(t, "the second release starts", func() (bool, string) {
		_, err := os.Stat(mark)
		return err == nil, fmt.Sprint(err)
	})
	require.Contains(t, c.MustYr("apps", "show", "shop"), "release 1, switching")
	a.PowerOff()
	prints("release 1, ready", "apps", "show", "shop")
	prints("$1 release-1", "invoke", "shop/api")

	c.MustYr("deploy", project(3))
	prints("$3 release-2", "invoke", "shop/api")
	b.MustYr("apps", "rollback", "shop")
	prints("$1 release-3", "invoke", "shop/api")
}
