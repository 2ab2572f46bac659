package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"

	"yr/pkg/discovery"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// UseLogin fills the address and the credentials that no option has given from the environment or the saved login.
func (w *Where) UseLogin() error {
	login, err := discovery.Resolve(w.Address)
	if err != nil || login.Address == "" {
		return err
	}
	if w.Address == "" && os.Getenv("YR_SERVER_ADDRESS") != "" && w.isLocalNode(login.Address) {
		return nil // Its Unix socket needs neither a token nor certificates.
	}
	w.Address, w.Token, w.CA = login.Address, cmp.Or(w.Token, login.Token), cmp.Or(w.CA, login.CA)
	return nil
}

// isLocalNode reports whether an address is one of the running node that w finds without an address.
func (w *Where) isLocalNode(address string) bool {
	if w.AsWorker() && address == os.Getenv("POSIX_LISTEN_ADDR") {
		return true
	}
	f, err := w.FindAlive()
	if err != nil {
		return false
	}
	address, _ = nodeAddress(address) // Ask reports an invalid one.
	host, port, _ := net.SplitHostPort(address)
	own := f.ClusterInfo.ForJoin
	ports := []string{own["function_proxy.grpc_port"], own["ds_worker.port"], own["function_master.port"], own["frontend.port"]}
	if host == "localhost" {
		host = "127.0.0.1"
	}
	return host == own["agent.ip"] && slices.Contains(ports, port)
}

// Login checks the address and the token of w, and saves them.
func Login(ctx context.Context, w Where, out *Output) error {
	address, err := nodeAddress(w.Address)
	if err != nil {
		return err
	}
	scheme, _ := discovery.SplitScheme(w.Address)
	if scheme == "https" || scheme != "http" && (w.CA != "" || TokenUsesTLS(address, w.Token)) {
		w.Address = "https://" + address
	} else {
		w.Address = "http://" + address
	}
	c, err := w.Ask()
	if err != nil {
		return err
	}
	defer c.Close()
	id, err := c.WhoAmI(ctx)
	if err != nil {
		return err
	}
	if err := saveLogin(discovery.Login{Address: w.Address, Token: w.Token, CA: w.CA}); err != nil {
		return yr.Wrap("save the login", yr.DiskFailed, err)
	}
	who := "administrator"
	if id.Tenant != "" {
		who = string(id.Role) + " of tenant " + string(id.Tenant)
	}
	out.Printf("Logged in to %s as %s. Commands and programs use this cluster until `yr logout`.\n", w.Address, who)
	if other := os.Getenv("YR_SERVER_ADDRESS"); other != "" {
		out.Warnf("YR_SERVER_ADDRESS=%s takes precedence over the login; unset it", other)
	}
	return nil
}

func saveLogin(login discovery.Login) (err error) {
	path := discovery.LoginPath()
	if path == "" {
		return errors.New("this user has no home directory; set HOME, or use YR_SERVER_ADDRESS and YR_TOKEN")
	}
	if login.CA != "" {
		if login.CA, err = filepath.Abs(login.CA); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	text, _ := json.Marshal(login) // It has only strings.
	return session.WriteAtomic(path, text, 0o600)
}

// Logout deletes the saved login.
func Logout(out *Output) error {
	if err := os.Remove(discovery.LoginPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return yr.Wrap("log out", yr.DiskFailed, err)
	}
	out.Printf("No login is saved. %s\n", loggedOutAdvice)
	return nil
}

// WarnOfLogin tells a user who starts a node that commands and programs will not use it.
func WarnOfLogin(out *Output) {
	if saved, _ := discovery.SavedLogin(); saved.Address != "" {
		out.Warnf("commands and programs use the login to %s; `yr logout` makes them use this node", saved.Address)
	}
}
