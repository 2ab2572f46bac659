package harness

import "fmt"

// An ActorHost is a program under `yr actors run`.
type ActorHost struct {
	*Program
	Own            int // the process of the program itself
	Proxy, Address string
}

// HostActors runs a program until it says "ready PID PROXY OWN_ADDRESS".
func (c *Cluster) HostActors(argv ...string) (h ActorHost) {
	c.t.Helper()
	h.Program = c.Command(append([]string{Binary(c.t), "--log-dir-prefix", c.Prefix, "actors", "run", "--"}, argv...)...)
	if _, err := fmt.Sscanf(h.Says("ready"), "ready %d %s %s", &h.Own, &h.Proxy, &h.Address); err != nil {
		c.t.Fatal(err)
	}
	return h
}
