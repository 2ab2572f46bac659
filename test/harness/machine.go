package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// A Machine has a /tmp, /var/lib, /home and network of its own, and yr installed for everybody,
// so that several users can run it with no option at all.
type Machine struct {
	c      *Cluster
	holder *Program
}

// Users of a Machine. Each has a group with the same number; Ada and Bob are also in Staff.
const (
	Admin    = 0
	Ada      = 4001
	Bob      = 4002
	Eve      = 4003
	Homeless = 4004
	Staff    = 4100
)

const makeMachine = `
umask 022; cd "$0"; mkdir -p opt/bin lib home/0 tmp; chmod 1777 tmp
for user in 4001 4002 4003; do install -d -o $user -m 700 home/$user; done
cp "$1" opt/bin/yr
cp -r "$2" $("$3" -c 'import cloudpickle, msgpack; print(*cloudpickle.__path__, *msgpack.__path__)') opt
chmod -R a+rX opt
ip link set lo up
mount -c --bind opt /opt; mount -c --bind lib /var/lib; mount -c --bind home /home; mount -c --bind tmp /tmp
echo ready; exec cat`

// NewMachine makes one, or skips the test.
func NewMachine(t testing.TB) *Machine {
	t.Helper()
	dir, c := t.TempDir(), New(t)
	if os.Getuid() != 0 || c.Command("unshare", "-mn", "/usr/bin/python3", "-V").Wait().Code != 0 {
		t.Skip("needs root, namespaces and /usr/bin/python3")
	}
	m := &Machine{c, c.Command("unshare", "-mn", "sh", "-ec", makeMachine, dir, Binary(t), filepath.Join(Root(), "sdk", "python", "yr"), Python(t))}
	t.Cleanup(c.PowerOff)
	m.holder.Says("ready")
	return m
}

// Begin starts a line of the shell as a user; args are its $1 and so on.
func (m *Machine) Begin(user int, line string, args ...string) *Program {
	m.c.t.Helper()
	id, groups := fmt.Sprint(user), "--clear-groups"
	if user == Ada || user == Bob {
		groups = fmt.Sprint("--groups=", Staff)
	}
	return m.c.Command(append([]string{
		"nsenter", "-m", "-n", "-t", fmt.Sprint(m.holder.PID()), "setpriv", "--reuid", id, "--regid", id, groups,
		"env", "-i", marker + "=" + m.c.name, "PATH=/opt/bin:/usr/bin:/bin", "PYTHONPATH=/opt", "HOME=/home/" + id, "YR_IP_ADDRESS=127.0.0.1",
		"sh", "-ec", "umask 022; " + line, "sh",
	}, args...)...)
}

// Must runs a line, which must succeed, and returns what it printed.
func (m *Machine) Must(user int, line string, args ...string) string {
	m.c.t.Helper()
	return m.Begin(user, line, args...).MustEnd()
}

// Python runs prelude.py and then source.
func (m *Machine) Python(user int, source string) string {
	m.c.t.Helper()
	return m.Must(user, `python3 -c "$1"`, prelude+"\n"+source)
}
