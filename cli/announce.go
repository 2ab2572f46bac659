//go:build linux && !client

package cli

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/session"
)

// startedView is what `yr start -o json` prints, on one line: what an SDK that
// started a temporary cluster needs to know.
type startedView struct {
	Session       string         `json:"session"`
	Node          string         `json:"node"`
	Mode          string         `json:"mode"` // "master", "agent"
	PID           int            `json:"pid"`
	Deploy        string         `json:"deploy"`
	Socket        string         `json:"socket"`
	APISocket     string         `json:"api_socket"`
	ServerAddress string         `json:"server_address"`
	MasterAddress string         `json:"master_address"`
	Logs          string         `json:"logs"`
	Data          string         `json:"data"`
	Temporary     bool           `json:"temporary"`
	Timing        []session.Step `json:"timing"`
}

// Announce tells the person who started a cluster what now runs and what to do next.
func Announce(s *Started, out *Output) error {
	f := s.Session
	join := f.ClusterInfo.ForJoin
	for _, step := range s.Timing {
		out.Debugf("%8.1f ms  %s", float64(step.At.Microseconds())/1000, step.Name)
	}
	if out.JSON {
		return json.NewEncoder(out.Out).Encode(startedView{
			Session: f.SessionID, Node: string(f.Node), Mode: f.Mode, PID: f.ClusterInfo.Daemon.PID, Deploy: f.Dir.Path,
			Socket: f.Socket, APISocket: f.APISocket,
			ServerAddress: net.JoinHostPort(join["agent.ip"], join["function_proxy.grpc_port"]),
			MasterAddress: net.JoinHostPort(join["function_master.ip"], join["function_master.port"]),
			Logs:          f.Dir.Logs(), Data: f.DataDir, Temporary: f.Temporary, Timing: s.Timing,
		})
	}
	out.Printf("Node %s is ready.\n", f.Node)
	out.Printf("Run a program:  python your_program.py     End it:  %s\n", stopCommand(f.Dir.Prefix))
	switch {
	case f.Mode == "agent":
		out.Printf("\nNode %s has joined the cluster of %s. `yr nodes` lists its nodes.\n", f.Node, masterOf(join))
	case !f.Temporary:
		out.Printf("%s%s", Lines(reach(join)+services(f)), Lines(joinHelp(f, s.tlsJoin, s.madeToken, out.Verbose)))
	}
	out.Printf("\nData is in %s\n", f.DataDir)
	if risk := datadir.Risk(f.DataDir); risk != "" && !f.Temporary {
		out.Printf("  It may not last: %s. --data-dir names another place.\n", risk)
	}
	out.Printf("Logs are in %s\n", f.Dir.Logs())
	out.Printf("\n")
	// Scripts written for openYuanrong read this table.
	rows := make([][]any, 0, len(f.Components))
	for _, name := range f.Names() {
		rows = append(rows, []any{name, f.Components[name].PID, f.Components[name].Status})
	}
	out.Table([]any{"Component", "PID", "Status"}, rows)
	return nil
}

// reach says where the node listens, and who gets there.
func reach(join map[string]string) string {
	ip := join["function_master.ip"]
	text := fmt.Sprintf("\nThe node listens at %s, ports %s, %s and %s.", ip,
		join["function_master.port"], join["function_proxy.grpc_port"], join["ds_worker.port"])
	if net.ParseIP(ip).IsLoopback() {
		text += " Only this machine gets there; to let others in, start it\nwith an address that they can reach: --host ADDRESS."
	}
	return text + "\n"
}

// services says where functions are called, as far as those ports are open.
func services(f *session.File) (text string) {
	if f.FrontendURL != "" {
		text = "Function services and jobs are at " + strings.TrimPrefix(f.FrontendURL, "http://") + ".\n"
	}
	if f.PublicURL != "" {
		text += "The port to publish is " + f.PublicURL + ".\n"
	}
	if f.DashboardURL != "" {
		text += "The dashboard is at " + f.DashboardURL + "; `yr dashboard` prints a link that logs in.\n"
	}
	return text
}

// joinHelp says how another machine joins: in one line, and if verbose in the three ways
// that scripts know from openYuanrong. The output may go to a log that others
// can read, so it has the token only at the start that has made the token.
func joinHelp(f *session.File, tls tlsJoin, madeToken, verbose bool) string {
	j := f.ClusterInfo.ForJoin
	token := "TOKEN"
	option, hint := "--token-file FILE", "FILE is a copy of "+tokenFile(f)
	if madeToken {
		token = readToken(f)
		option, hint = "--token "+token, "whoever has the token may do everything"
	}
	if !verbose && net.ParseIP(j["function_master.ip"]).IsLoopback() { // no other machine could join
		return fmt.Sprintf("\nTo try a second node on this machine, run this (%s):\n\n  yr start --join %s %s %s\n%s",
			hint, masterOf(j), option+tls.option, secondNodeOptions(f), tls.help)
	}
	if !verbose {
		return fmt.Sprintf("\nTo add a worker node, run this on it (%s):\n\n  yr start --join %s %s\n%s",
			hint, masterOf(j), option+tls.option, tls.help)
	}
	return fmt.Sprintf(`
To add a worker node, run one of these on it:

  yr start --join %[10]s --token %[8]s
OR
  yr start -s 'values.etcd.address=[{ip="%[1]s",peer_port="%[2]s",port="%[3]s"}]' -s 'values.ds_master.ip="%[4]s"' -s 'values.ds_master.port="%[5]s"' -s 'values.function_master.ip="%[6]s"' -s 'values.function_master.global_scheduler_port="%[7]s"' -s 'values.token="%[8]s"'
OR
  cat > /etc/yuanrong/config.toml <<END
  [values]
  token = "%[8]s"
  [[values.etcd.address]]
  ip = "%[1]s"
  peer_port = "%[2]s"
  port = "%[3]s"
  [values.ds_master]
  ip = "%[4]s"
  port = "%[5]s"
  [values.function_master]
  ip = "%[6]s"
  global_scheduler_port = "%[7]s"
  END
  yr start
OR
  yr start --master_address %[11]s://%[6]s:%[7]s --token %[8]s

Merge your own settings (-s) into the command. Whoever has the token may do everything;
it is kept in %[9]s, and --token-file FILE or YR_TOKEN keep it out of the command line.
%[12]s`, j["etcd.ip"], j["etcd.peer_port"], j["etcd.port"], j["ds_master.ip"], j["ds_master.port"],
		j["function_master.ip"], j["function_master.port"], token, tokenFile(f), masterOf(j), scheme(f), tls.help)
}

// secondNodeOptions keep a second node of this machine off the address and the files of a node on loopback.
func secondNodeOptions(f *session.File) string {
	host := "127.0.0.2"
	if f.ClusterInfo.ForJoin["function_master.ip"] == host {
		host = "127.0.0.3"
	}
	return fmt.Sprintf("--host %s --log-dir-prefix %s-2", host, filepath.Clean(f.Dir.Prefix))
}

// masterOf is what --join is given: every master that is known.
func masterOf(join map[string]string) string {
	if all := join["masters"]; all != "" {
		return all
	}
	return net.JoinHostPort(join["function_master.ip"], join["function_master.port"])
}

// tlsJoin is what a joining node needs for TLS.
type tlsJoin struct {
	option string // ends the printed command
	help   string // follows it
}

func tlsJoinOf(s *config.Settings) tlsJoin {
	authority := " For curl and browsers, the authority is " + s.TLS.CAFile + "\n"
	switch {
	case !s.TLS.Enabled:
		return tlsJoin{}
	case !s.TLSFromToken:
		return tlsJoin{help: "TLS is on: make the node a certificate with `yr cert issue`, and add\n" +
			"-s 'values.fs.tls.enable=true' -s 'values.fs.tls.base_path=\"DIR\"'.\n"}
	case certs.RequiresTLS(s.Token):
		return tlsJoin{help: "\nTLS is on wherever this token is used." + authority}
	}
	if m, _ := datadir.ReadMembership(s.DataDir); m.TLS {
		return tlsJoin{help: "\nTLS is on, and nodes that join follow the masters." + authority}
	}
	return tlsJoin{option: " --tls", help: "\nTLS is on, and every start of a node needs --tls." + authority}
}

func scheme(f *session.File) string {
	if f.TLS {
		return "https"
	}
	return "http"
}

// Block stays until the cluster ends. Ctrl-C, or the end of the terminal, leaves
// it running; SIGTERM ends it, so that a service manager or a container ends the
// cluster with the command. The signals come from BlockSignals, asked for before
// the start, so that none is lost in between.
func Block(s *Started, signals <-chan os.Signal, out *Output) (status int, err error) {
	select {
	case <-s.ended:
		if s.status != 0 {
			return s.status, fmt.Errorf("the cluster ended unexpectedly; its log is %s", s.Session.Dir.DaemonLog())
		}
	case sig := <-signals:
		if sig == unix.SIGTERM {
			s.Stop()
			break
		}
		out.Printf("\nleft running; end it with `%s`\n", stopCommand(s.Session.Dir.Prefix))
	}
	return 0, nil
}

// BlockSignals begins to collect the signals that Block heeds.
func BlockSignals() <-chan os.Signal {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, unix.SIGINT, unix.SIGTERM, unix.SIGHUP)
	return signals
}
