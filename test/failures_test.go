package test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestAFailureShowsItsException(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	r := c.Python(`
import re, subprocess

def on_terminal(*words):
    ours, theirs = os.openpty()
    subprocess.run([sys.argv[1], *words, "--log-dir-prefix", sys.argv[2]], stdout=theirs, check=True)
    return os.read(ours, 1 << 16).decode()

@yr.invoke
def fail(text):
    print("\x1b[2Jabout to fail")
    raise ValueError(text)

@yr.instance
class Broken:
    def __init__(self):
        raise KeyError("no such shelf in " + os.environ["INSTANCE_ID"])

    def ping(self):
        pass

yr.init()
unread, broken = fail.invoke("nobody looked"), Broken.invoke()
for read in (fail.invoke("caught"), yr.invoke(lambda x: x).invoke(fail.invoke("passed on")), broken.ping.invoke()):
    try:
        yr.get(read)
    except (ValueError, KeyError) as e:
        instance = re.findall(r"shelf in (\w+)", str(e))
yr.wait([unread])
assert "ValueError('nobody looked')" in on_terminal("why", unread.id)
assert "no such shelf" in on_terminal("why", instance[0])
log = on_terminal("logs", unread.id)
assert "about to fail" in log and "\x1b" not in log, log
`, harness.Binary(t), c.Prefix).Wait()
	require.Zero(t, r.Code, r)
	require.Regexp(t, `^yr: call \w+ failed, and this program never read its result: .*nobody looked.*\n$`, r.Err)
}
