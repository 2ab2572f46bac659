package dsbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"yr/pkg/yr"
)

// NativeName is the name under which the binary is one process of a benchmark.
const NativeName = "dsbench_cpp"

// processPatience bounds one process.
const processPatience = 300 * time.Second

// program starts this binary as NativeName, on the machine where a node runs.
type program struct {
	numa string    // CPUs to bind to, as taskset wants them; empty: any
	log  io.Writer // what was run and what it said
}

// run returns what the process printed.
func (p *program) run(ctx context.Context, worker string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, processPatience)
	defer cancel()
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	var cmd *exec.Cmd
	if host, _, _ := net.SplitHostPort(worker); isHere(host) {
		cmd = p.here(ctx, self, args)
	} else if cmd, err = p.there(ctx, host, self, args); err != nil {
		return "", err
	}
	var out, complaints strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &complaints
	err = cmd.Run()
	_, _ = fmt.Fprintf(p.log, "%s %s\n%s%s", cmd.Path, strings.Join(cmd.Args, " "), out.String(), complaints.String())
	if err != nil {
		said := strings.TrimSpace(complaints.String())
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			said += fmt.Sprintf(" (ended after %s)", processPatience)
		}
		return "", yr.E("measure "+worker, errorCode(out.String(), said), "%s", strings.TrimSpace(said+" "+err.Error()))
	}
	return out.String(), nil
}

// errorMark begins the line with which a failed process reports its error code on standard output.
const errorMark = "BENCHMARK-ERROR:"

// ErrorLine returns the line that reports the code of err to the suite.
func ErrorLine(err error) string { return errorMark + strconv.Itoa(int(yr.CodeOf(err))) }

// errorCode returns the error code of a failed process.
func errorCode(stdout, stderr string) (code yr.Code) {
	_, number, _ := strings.Cut(stdout, errorMark)
	if _, err := fmt.Sscan(number, &code); err == nil {
		return code
	}
	if strings.Contains(stderr, yr.StoreFull.String()) { // another machine may run a version up to 0.1.0, which prints no such line
		return yr.StoreFull
	}
	return yr.Internal
}

func (p *program) here(ctx context.Context, self string, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, self, args...)
	cmd.Args[0] = NativeName
	if p.numa != "" {
		// taskset runs a shell, because it cannot give a program another name.
		cmd = exec.CommandContext(ctx, "taskset", "-c", p.numa, "bash", "-c", shellLine(self, args))
	}
	return cmd
}

// there runs the same path on another machine, as the same user.
func (p *program) there(ctx context.Context, host, self string, args []string) (*exec.Cmd, error) {
	me, err := user.Current()
	if err != nil {
		return nil, err
	}
	line := shellLine(self, args)
	if p.numa != "" {
		line = "taskset -c " + quote(p.numa) + " bash -c " + quote(line)
	}
	// The keys go by standard input: ssh passes no environment, and the command line is logged.
	var keys strings.Builder
	for _, name := range []string{yr.AccessKeyVariable, yr.SecretKeyVariable} {
		if value := os.Getenv(name); value != "" {
			keys.WriteString("export " + name + "=" + quote(value) + "\n")
		}
	}
	cmd := exec.CommandContext(ctx, "ssh", "-o", "BatchMode=yes", "-i", filepath.Join(me.HomeDir, ".ssh", "id_rsa"), me.Username+"@"+host,
		"bash -c "+quote(`eval "$(cat)"; `+line))
	cmd.Stdin = strings.NewReader(keys.String())
	return cmd, nil
}

func shellLine(self string, args []string) string {
	line := "exec -a " + NativeName + " " + quote(self)
	for _, a := range args {
		line += " " + quote(a)
	}
	return line
}

func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// isHere reports whether an address is of this machine.
func isHere(host string) bool {
	ip := net.ParseIP(host)
	if host == "" || host == "localhost" || (ip != nil && ip.IsLoopback()) {
		return true
	}
	own, _ := net.InterfaceAddrs()
	for _, a := range own {
		if n, ok := a.(*net.IPNet); ok && n.IP.Equal(ip) {
			return true
		}
	}
	name, _ := os.Hostname()
	return host == name
}

// args are the options by which a process is told its workload.
func (w *Workload) args() []string {
	args := []string{
		"kv", "--action=" + w.Action, "--worker_address=" + w.Worker, "--prefix=" + w.Prefix,
		"--num=" + strconv.Itoa(w.Num), "--size=" + w.Size, "--client_num=" + strconv.Itoa(w.Clients),
		"--thread_num=" + strconv.Itoa(w.Threads), "--batch_num=" + strconv.Itoa(w.Batch), "--worker_num=" + strconv.Itoa(w.Workers),
	}
	if w.SkipLocal >= 0 {
		args = append(args, "--skip_worker="+strconv.Itoa(w.SkipLocal))
	}
	return args
}
