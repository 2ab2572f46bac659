package cli

// The URLs of services, as the machine that runs the command reaches them.

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

const publishAdvice = "Let a proxy or tunnel lead only to values.frontend.public_port, or to a public application's own port: the other ports\n" +
	"also take jobs, and trust callers on the node unless values.frontend.enable_function_token_auth is true.\n" +
	"From edition 0.5 on, that is the default on a node that listens beyond loopback or has a public port. See docs/security.md."

// reachTimeout limits the check whether a firewall hides a port.
const reachTimeout = 500 * time.Millisecond

// serviceURL returns the URL of a deployed service, or "" if the service takes no requests.
func serviceURL(ctx context.Context, w Where, c *client.Client, u yr.URN, out *Output) (string, error) {
	f, err := describeRouting(ctx, c, u.Draft())
	if err != nil {
		return "", err
	}
	base, err := frontendURL(ctx, w, c)
	if err != nil {
		return "", err
	}
	info, err := c.MasterInfo(ctx)
	if err != nil {
		return "", err
	}
	if c.URL() == "" {
		return f.URL(base, info.PublicURL), nil
	}
	// The node knows its ports, but not the name by which this machine reaches it.
	asked, err := url.Parse(base)
	if err != nil {
		return "", err
	}
	frontend := cmp.Or(withHostname(info.FrontendURL, asked.Hostname()), base)
	public := withHostname(info.PublicURL, asked.Hostname())
	if f.Service.Port != 0 {
		own := f.URL(frontend, public)
		if !isReachable(ctx, own) {
			out.Warnf("this machine does not reach port %d of %s; open it, or give the application a host name. It is also at %s",
				f.Service.Port, asked.Hostname(), base+f.Path())
		}
		return own, nil
	}
	if isNodePort(asked.Port(), &info) { // any other port may be that of a proxy, which is then the way in
		base = frontend
	}
	return f.URL(base, public), nil
}

// describeRouting returns a function with the fields that determine its URL.
func describeRouting(ctx context.Context, c *client.Client, u yr.URN) (*yr.Function, error) {
	d, err := c.Describe(ctx, u)
	if err != nil {
		return nil, err
	}
	var shown struct {
		Hosts  []string
		Port   int
		Public bool
	}
	text, _ := json.Marshal(d) // it was read from JSON
	err = json.Unmarshal(text, &shown)
	service := yr.Service{Interface: d.Text("interface"), Port: shown.Port, Public: shown.Public}
	return &yr.Function{URN: u.String(), Hosts: shown.Hosts, Service: service}, err
}

// isNodePort reports whether a port is one on which nodes take commands.
func isNodePort(port string, info *httpapi.MasterInfo) bool {
	addresses := []string{info.MasterAddress, info.MetaService, ":" + strconv.Itoa(defaultBusPort)}
	for _, node := range info.ScheduleTopo.Members {
		addresses = append(addresses, node.Address)
	}
	return slices.ContainsFunc(addresses, func(address string) bool { return strings.HasSuffix(address, ":"+port) })
}

// withHostname replaces the host name of a base URL. An empty URL stays empty.
func withHostname(base, hostname string) string {
	at, err := url.Parse(base)
	if base == "" || err != nil {
		return ""
	}
	at.Host = net.JoinHostPort(hostname, at.Port())
	return at.String()
}

func isReachable(ctx context.Context, text string) bool {
	at, err := url.Parse(text)
	if err != nil {
		return false
	}
	conn, err := (&net.Dialer{Timeout: reachTimeout}).DialContext(ctx, "tcp", at.Host)
	return err == nil && conn.Close() == nil
}

// checkPublicPort fails if there are host names, but no port at which to serve them.
func checkPublicPort(ctx context.Context, c *client.Client, hosts []string) error {
	if len(hosts) == 0 {
		return nil
	}
	info, err := c.MasterInfo(ctx)
	if err == nil && info.PublicURL == "" {
		return yr.E("deploy", yr.ParamInvalid,
			"--host puts an application on the public port, and this node has none; start it with -s values.frontend.public_port=8080")
	}
	return err
}

// frontendURL returns the base URL of functions: at the given cluster address, or else at the local node.
func frontendURL(ctx context.Context, w Where, c *client.Client) (string, error) {
	if requested := c.URL(); requested != "" {
		return requested, nil
	}
	f, err := w.Find()
	if err != nil {
		return "", err
	}
	scheme := "http://"
	if f.TLS {
		scheme = "https://"
	}
	info, err := c.MasterInfo(ctx)
	return cmp.Or(info.FrontendURL, scheme+cmp.Or(info.Frontend, info.MasterAddress)), err
}
