package daemon

// A master remembers the ports that it has taken instead of busy default ones, so that a restart keeps its address.

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

func (b *binder) movedPortFile(p port) string {
	return filepath.Join(b.plan.Settings.DataDir, "port-"+p.name)
}

// candidates returns the numbers to try for a port that may move. Nodes know only the bus port that they have joined
// at, so that one does not return to its default.
func (b *binder) candidates(p port) []int {
	text, _ := os.ReadFile(b.movedPortFile(p))
	moved, err := strconv.ParseUint(string(text), 10, 16)
	switch {
	case err != nil || p.want.Number == 0:
		return []int{p.want.Number, 0}
	case p.name == "bus":
		return []int{int(moved), p.want.Number, 0}
	}
	return []int{p.want.Number, int(moved), 0}
}

func (b *binder) listenFirstFree(p port, numbers []int) (ln net.Listener, err error) {
	for _, number := range numbers {
		ln, err = b.child.Listen(p.name, "tcp", net.JoinHostPort(b.plan.Settings.HostIP, strconv.Itoa(number)))
		if !errors.Is(err, unix.EADDRINUSE) {
			break
		}
	}
	return ln, err
}

func (b *binder) rememberPort(p port, moved bool) {
	if !b.plan.Master || b.plan.Temporary || b.plan.Settings.DataDir == "" {
		return
	}
	if !moved {
		_ = os.Remove(b.movedPortFile(p)) // it seldom exists
	} else if err := os.WriteFile(b.movedPortFile(p), []byte(strconv.Itoa(p.want.Number)), 0o600); err != nil {
		b.warn("the next start may take another port than %d; set %s to keep it: %v", p.want.Number, p.key, err)
	}
}
