package ds

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/httpclient"
	"yr/pkg/yr"
)

// Launch says how the processes of services are started.
type Launch struct {
	Home    string        // relative paths are below it; "": the working directory
	Timeout time.Duration // for a service to be ready
	Prefix  []string      // a program that starts the service: numactl and its options
}

const (
	// DefaultTimeout is how long a service may take to be ready.
	DefaultTimeout = 90 * time.Second
	pollEvery      = 50 * time.Millisecond
	// endPatience is how long a service that is not wanted any more may take to end.
	endPatience = 2 * time.Second
	// timeoutVariable tells a service Launch.Timeout, so that its wait for absent nodes ends before that.
	timeoutVariable = "DATASYSTEM_START_TIMEOUT"
)

// StartFile starts a service as a configuration file says.
func (l Launch) StartFile(ctx context.Context, s *Service, path string, log Log) error {
	given, err := ReadConfig(path)
	if err != nil {
		return err
	}
	for _, k := range given {
		if usual, _ := s.Default(k.Name); k.Value != usual {
			log.Infof("Modifed config - %s", k.Name) // spelled as scripts look for it; the value may be a secret
		}
	}
	_, err = l.start(ctx, s.complete(given), log)
	return err
}

// Start starts a service as arguments say.
func (l Launch) Start(ctx context.Context, s *Service, given []Setting, log Log) error {
	_, err := l.start(ctx, s.complete(given), log)
	return err
}

// StartBoth starts a coordinator and a worker that joins it. If there is no worker
// in the end, there is no coordinator either.
func (l Launch) StartBoth(ctx context.Context, given []Setting, log Log) error {
	forCoordinator, forWorker, err := Split(given)
	if err != nil {
		return err
	}
	c, w := Coordinator.complete(forCoordinator), Worker.complete(forWorker)
	if w.Get("coordinator_address") == "" {
		w.set("coordinator_address", c.Get("coordinator_address"))
	}
	if err := errors.Join(c.check(), w.check()); err != nil {
		return err
	}
	first, err := l.start(ctx, c, log)
	if err != nil {
		return err
	}
	if _, err := l.start(ctx, w, log); err != nil {
		first.end()
		log.Warnf("the coordinator @ %s was stopped again", c.Get("coordinator_address"))
		return err
	}
	return nil
}

// Failed says that a service was started and did not become ready.
type Failed struct{ Kind, Address, Why string }

func (f *Failed) Error() string {
	return "[  FAILED  ] Start " + f.Kind + " service @ " + f.Address + ": " + f.Why
}

// started is the process of a service.
type started struct {
	cmd   *exec.Cmd
	ended chan struct{}
}

// end stops it, and does not ask twice.
func (p *started) end() {
	_ = p.cmd.Process.Signal(unix.SIGTERM)
	select {
	case <-p.ended:
	case <-time.After(endPatience):
		_ = p.cmd.Process.Kill() // its daemon ends with it
		<-p.ended
	}
}

func (l Launch) start(ctx context.Context, o *Order, log Log) (*started, error) {
	s, home := o.Service, l.Home
	if home == "" {
		home = "."
	}
	home, err := CheckPath(home)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(o.check(), o.resolve(home, time.Now())); err != nil {
		return nil, err
	}
	address := o.Get(s.Address)
	if err := s.free(address); err != nil {
		return nil, err
	}
	if ready := o.Get("ready_check_path"); ready != "" {
		if err := os.Remove(ready); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, yr.Wrap("remove the old ready file", yr.DiskFailed, err)
		}
	}
	log.Infof("Log directory configured at: %s", o.Get("log_dir"))
	p, said, err := l.launch(o)
	if err != nil {
		return nil, err
	}
	defer said.Close()
	pid := p.cmd.Process.Pid
	log.Infof("Starting %s service with PID: %d", s.Kind, pid)
	if err := l.await(ctx, o, p); err != nil {
		return nil, &Failed{s.Kind, address, cmp.Or(strings.Join(marked(said, errorMark), "; "), err.Error()+"; its log is "+said.Name())}
	}
	for _, w := range marked(said, warningMark) {
		log.Warnf("%s", w)
	}
	log.Infof("[  OK  ] Start %s service @ %s success, PID: %d", s.Kind, address, pid)
	return p, nil
}

// free refuses an address at which the service runs already.
func (s *Service) free(address string) error {
	if at := s.find(address); len(at) > 0 {
		return yr.E("start", yr.AlreadyRunning, "a %s runs @ %s already, PID: %d; end it with `dscli stop`, or choose another --%s", s.Kind, address, at[0].pid, s.Address)
	}
	if conn, err := net.DialTimeout("tcp", address, time.Second); err == nil {
		_ = conn.Close()
		return yr.E("start", yr.ParamInvalid, "another program answers @ %s; choose another --%s", address, s.Address)
	}
	return nil
}

// launch starts the process in a session of its own, so that it outlives dscli and
// its terminal. said is what it prints, from where this process began.
func (l Launch) launch(o *Order) (*started, *os.File, error) {
	dir := o.Get("log_dir")
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, nil, yr.Wrap("make the log directory", yr.DiskFailed, err)
	}
	said, err := os.OpenFile(filepath.Join(dir, o.Service.Name+".log"), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, nil, yr.Wrap("open the log", yr.DiskFailed, err)
	}
	if _, err := said.Seek(0, io.SeekEnd); err != nil {
		return nil, nil, err
	}
	cmd := exec.Command("/proc/self/exe")
	cmd.Args = append([]string{o.Service.Name}, o.flags()...)
	if len(l.Prefix) > 0 {
		// Another program can start only a file, and the file's name is what makes it a worker.
		link, err := o.link()
		if err != nil {
			return nil, nil, err
		}
		cmd = exec.Command(l.Prefix[0], append(append(l.Prefix[1:len(l.Prefix):len(l.Prefix)], link), o.flags()...)...)
	}
	// A second handle: the position of said is where this process began to speak.
	out, err := os.OpenFile(said.Name(), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return nil, nil, err
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr, cmd.Env = out, out, append(os.Environ(), o.environment()...)
	cmd.Env = append(cmd.Env, timeoutVariable+"="+l.Timeout.String())
	cmd.SysProcAttr = &unix.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		_ = said.Close()
		return nil, nil, yr.Wrap("start the "+o.Service.Kind, yr.ParamInvalid, err)
	}
	p := &started{cmd, make(chan struct{})}
	go func() {
		defer close(p.ended)
		_ = cmd.Wait()
	}()
	return p, said, nil
}

// link makes a name for this program by which it is the service.
func (o *Order) link() (string, error) {
	program, err := os.Executable()
	if err != nil {
		return "", err
	}
	dir := o.Get("rocksdb_store_dir")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", yr.Wrap("make the state directory", yr.DiskFailed, err)
	}
	link := filepath.Join(dir, o.Service.Name)
	_ = os.Remove(link)
	return link, os.Symlink(program, link)
}

// await waits until the service is ready, and ends it if it takes too long.
func (l Launch) await(ctx context.Context, o *Order, p *started) error {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	ticker := time.NewTicker(pollEvery)
	defer ticker.Stop()
	for {
		select {
		case <-p.ended:
			return errors.New("it ended: " + p.cmd.ProcessState.String())
		case <-ctx.Done():
			p.end()
			return errors.New("it was not ready within " + l.Timeout.String())
		case <-ticker.C:
			if o.ready() {
				return nil
			}
		}
	}
}

// ready: a worker makes a file, a coordinator answers.
func (o *Order) ready() bool {
	if path := o.Get("ready_check_path"); path != "" {
		_, err := os.Stat(path)
		return err == nil
	}
	client := httpclient.New(httpclient.Options{})
	client.Timeout = time.Second
	answer, err := client.Get("http://" + o.Get(o.Service.Address) + "/yr/v1/endpoint")
	if err == nil {
		_ = answer.Body.Close()
	}
	return err == nil && answer.StatusCode == http.StatusOK
}

// marked are the lines that begin with a mark, without it.
func marked(said io.Reader, mark string) []string {
	var words []string
	for lines := bufio.NewScanner(said); lines.Scan(); {
		if text, ok := strings.CutPrefix(lines.Text(), mark); ok {
			words = append(words, text)
		}
	}
	return words
}
