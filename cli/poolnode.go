//go:build linux && !client

package cli

// `yr start --pool-credential`: the life of a pool's node, from its credential to its end.

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"yr/gateway/client"
	"yr/gateway/nodeclient"
	"yr/pkg/config"
	"yr/pkg/credential"
	"yr/pkg/retry"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

const (
	// redeemTimeout is how long a new machine tries to reach a master.
	redeemTimeout = 2 * time.Minute
	// noticeInterval is the pause between two runs of the preemption command.
	noticeInterval = 2 * time.Second
	// poolProbeTimeout bounds each run, each request to a master, and each check of the node's health.
	poolProbeTimeout = 10 * time.Second
	// abandonedAfter is how long a node stays without a leader. No one else would stop its machine.
	abandonedAfter = 15 * time.Minute
	// evictTimeout is how long instances and jobs have to save their state after a drain has timed out.
	evictTimeout = 25 * time.Second
)

var errAbandoned = fmt.Errorf("no leader has responded for %v", abandonedAfter)

// RunPoolNode starts a node with the credential in a file, or on standard input for "-", and returns when the node has
// ended. The end of ctx, SIGUSR1 and the pool's preemption command make the node drain and leave.
func RunPoolNode(ctx context.Context, opt StartOptions, file string, out *Output) error {
	ctx, stop := signal.NotifyContext(ctx, unix.SIGUSR1)
	defer stop()
	c, err := readCredential(file)
	if err != nil {
		return err
	}
	token, err := redeem(ctx, c, opt.Config)
	if err != nil {
		return err
	}
	if opt.Config, err = configurePoolNode(opt.Config.With(token, "values", "token"), c); err != nil {
		return err
	}
	ownsPrefix := opt.Prefix == "" // several nodes may share a machine, and none returns under the same name
	if ownsPrefix {
		if opt.Prefix, err = os.MkdirTemp("", "yr-pool-"); err != nil {
			return err
		}
	}
	node, err := Start(ctx, opt, out)
	if err != nil {
		return err
	}
	out.Printf("Node %s has joined. Its logs are in %s\n", c.Node, node.Session.Dir.Logs())
	if err := node.serveUntilNotice(ctx, c, out); err != nil || !ownsPrefix {
		return err
	}
	return os.RemoveAll(opt.Prefix) // it has the cluster's token
}

func readCredential(file string) (credential.Credential, error) {
	read := readSmall
	if file == "-" {
		read = func(string) ([]byte, error) { return textfile.ReadOpen(os.Stdin, textfile.MaxShortBytes) }
	}
	text, err := read(file)
	if err != nil {
		return credential.Credential{}, yr.E("read the credential", yr.ParamInvalid, "%s", credential.Redact(err.Error()))
	}
	return credential.Parse(string(text))
}

// redeem tries the masters in turn until one of them gives the token or refuses the credential.
func redeem(ctx context.Context, c credential.Credential, settings *config.Config) (string, error) {
	var secure *tls.Config
	if c.Authority != "" {
		secure = c.Authority.Client()
	} else if c.TLS {
		files, err := settings.TLSFiles()
		if err == nil {
			secure, err = clientTLS(files)
		}
		if err != nil {
			return "", fmt.Errorf("the cluster uses TLS, so this machine needs the files of values.fs.tls: %w", err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, redeemTimeout)
	defer cancel()
	return c.Redeem(func(request credential.Request) (response credential.Response, err error) {
		for backoff := (retry.Backoff{Min: 50 * time.Millisecond, Max: 2 * time.Second}); ; {
			master := nodeclient.TCP(c.Masters[backoff.Failures()%len(c.Masters)], "", secure)
			attempt, cancel := context.WithTimeout(ctx, poolProbeTimeout)
			err = master.Exchange(attempt, http.MethodPost, credential.Path, nil, request, &response)
			cancel()
			master.Close()
			if err == nil || yr.CodeOf(err) == yr.Unauthorized {
				return response, err
			}
			if !backoff.Sleep(ctx) {
				return response, yr.E("join a pool", yr.InitConnection,
					"no master responded at %s: %v; check that this machine can reach those ports", strings.Join(c.Masters, ", "), cause(err))
			}
		}
	})
}

// configurePoolNode adds the pool's resources and labels to the machine's own. Accelerators and container runtimes are
// not taken on trust: the node has to find them.
func configurePoolNode(settings *config.Config, c credential.Credential) (*config.Config, error) {
	own, err := settings.Settings()
	if err != nil {
		return nil, err
	}
	set := func(key string, value any) { settings = settings.With(value, strings.Split(key, ".")...) }
	set("values.node_id", string(c.Node))
	set("values.join", strings.Join(c.Masters, ","))
	if c.Authority != "" {
		set("values.fs.tls.from_token", true)
	}
	set("values.cpu_num", int64(c.Resources[yr.CPU].Float()))
	set("values.memory_num", int64(c.Resources[yr.Memory].Float()))
	if c.Resources.GPUs() > 0 {
		set("function_agent.args.gpu_collection_enable", true)
	}
	maps.Copy(own.Resources, c.Resources)
	maps.DeleteFunc(own.Resources, func(name string, _ yr.Milli) bool {
		return name == yr.CPU || name == yr.Memory || strings.HasPrefix(name, "GPU/") || strings.HasPrefix(name, "NPU/")
	})
	maps.Copy(own.Labels, c.Labels)
	for _, found := range []string{yr.RuntimeLabel, "NODE_ID", "HOST_IP"} {
		delete(own.Labels, found)
	}
	resources, _ := json.Marshal(own.Resources.Floats())
	labels, _ := json.Marshal(own.Labels)
	set("function_agent.args.custom_resources", string(resources))
	set("function_agent.env.INIT_LABELS", string(labels))
	return settings, nil
}

// serveUntilNotice returns when the node has ended, by itself or after a notice.
func (s *Started) serveUntilNotice(ctx context.Context, c credential.Credential, out *Output) error {
	api := client.Unix(s.Session.APISocket)
	defer api.Close()
	var watchers sync.WaitGroup
	defer watchers.Wait()
	running, ended := context.WithCancel(context.WithoutCancel(ctx))
	defer ended()
	ctx, notify := context.WithCancelCause(ctx)
	watchers.Go(func() {
		<-s.ended
		ended()
		notify(nil)
	})
	watchers.Go(func() { notify(awaitAbandonment(ctx, api.Health)) })
	if c.PreemptionCommand != "" {
		watchers.Go(func() { notify(awaitPreemption(ctx, c.PreemptionCommand, out)) })
	}
	<-ctx.Done()
	if running.Err() == nil {
		out.Printf("Node %s leaves: %v\n", c.Node, context.Cause(ctx))
		vacate(running, api, c, out)
	}
	s.Stop()
	if s.status != 0 {
		return fmt.Errorf("the node ended unexpectedly; its log is %s", s.Session.Dir.DaemonLog())
	}
	return nil
}

// vacate drains the node. If the time runs out, it evicts the rest, so that instances can save their state.
func vacate(ctx context.Context, api *client.Client, c credential.Credential, out *Output) {
	ctx, cancel := context.WithTimeout(ctx, c.DrainTimeout+evictTimeout)
	defer cancel()
	err := drain(ctx, api, c.Node, c.DrainTimeout, out)
	if yr.CodeOf(err) == yr.DeadlineExceeded {
		out.Warnf("%v", err)
		err = api.Evict(ctx, c.Node, 0, tellProgress(out))
	}
	if err != nil { // a daemon that was signalled too has drained by itself, and is about to end
		retry.Sleep(ctx, poolProbeTimeout)
	}
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		out.Warnf("the node stops without being drained: %v", err)
	}
}

// awaitAbandonment returns when the node has not been a ready member of its cluster for abandonedAfter.
func awaitAbandonment(ctx context.Context, health func(context.Context) (yr.Health, error)) error {
	for readyAt := time.Now(); retry.Sleep(ctx, poolProbeTimeout); {
		attempt, cancel := context.WithTimeout(ctx, poolProbeTimeout)
		h, err := health(attempt)
		cancel()
		if err == nil && h.Reason == "" {
			readyAt = time.Now()
		} else if time.Since(readyAt) >= abandonedAfter {
			return errAbandoned
		}
	}
	return ctx.Err()
}

// awaitPreemption runs a shell command again and again, and returns when it succeeds.
func awaitPreemption(ctx context.Context, command string, out *Output) error {
	const notExecutable, notFound = 126, 127 // exit statuses of the shell
	for warned := false; retry.Sleep(ctx, noticeInterval); {
		attempt, cancel := context.WithTimeout(ctx, poolProbeTimeout)
		cmd := exec.CommandContext(attempt, "/bin/sh", "-c", command)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
		err := cmd.Run()
		cancel()
		if err == nil {
			return errors.New("preemption_command reports a notice")
		}
		if status := cmd.ProcessState.ExitCode(); !warned && (status == notExecutable || status == notFound) {
			out.Warnf("preemption_command cannot run (%v), so this node will miss a notice", err)
			warned = true
		}
	}
	return ctx.Err()
}
