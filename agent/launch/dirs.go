package launch

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/agent/launch/language"
	"yr/agent/launch/pyenv"
	"yr/pkg/yr"
)

// OwnDir asks for a directory of the worker's own, which goes with it.
type OwnDir struct {
	Parent  string `json:"parent"`             // where it is made; the directory for temporary files if that cannot be
	QuotaMB int64  `json:"quota_mb,omitempty"` // the worker is ended when it has more in there; <= 0: no limit
}

// SharedDir asks for a directory that all workers of the node have which name it.
type SharedDir struct {
	Name string `json:"name"`
	TTL  int64  `json:"ttl,omitempty"` // seconds that it stays after the last of them has ended
}

// How workers find them.
const (
	ownDirVariable    = "INSTANCE_WORK_DIR"
	sharedDirVariable = "SHARED_DIRECTORY_PATH"
)

// lookAround is how often sizes are measured and unused directories removed.
const lookAround = 5 * time.Second

var sharedName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// dirs has the directories that workers were given.
type dirs struct {
	root string // of shared ones
	log  zerolog.Logger

	mu     sync.Mutex
	own    map[yr.ID]OwnDir // Parent is the directory itself
	uses   map[yr.ID]string // worker -> name of its shared directory
	shared map[string]*shared
}

// shared is a directory that workers share, or did.
type shared struct {
	users int
	ttl   time.Duration
	left  time.Time // when the last user ended
}

func newDirs(root string, log zerolog.Logger) *dirs {
	return &dirs{root: root, log: log, own: map[yr.ID]OwnDir{}, uses: map[yr.ID]string{}, shared: map[string]*shared{}}
}

// provide makes the directories that a worker is to have, and returns the variables that name them.
func (d *dirs) provide(a *account, id yr.ID, want *RuntimeEnv) (map[string]string, error) {
	vars := map[string]string{}
	if s := want.SharedDir; s != nil {
		if !sharedName.MatchString(s.Name) {
			return nil, yr.E("runtime_env", yr.ParamInvalid, "shared_dir name %q: 1 to 64 letters, digits, - and _ are possible", s.Name)
		}
		name := s.Name
		if a.tenant != "" {
			name = filepath.Join(filepath.Base(a.folders.shared), name)
		}
		path := filepath.Join(d.root, name)
		d.use(id, name, time.Duration(s.TTL)*time.Second)
		if err := a.do(func() error { return os.MkdirAll(path, 0o755) }); err != nil { //nolint:gosec // shared
			return nil, yr.Wrap("runtime_env", yr.DiskFailed, err)
		}
		_ = os.WriteFile(d.ttlFile(name), []byte(strconv.FormatInt(s.TTL, 10)), 0o600) // for the next daemon
		vars[sharedDirVariable] = path
	}
	if want.OwnDir != nil {
		own := *want.OwnDir
		var path string
		err := a.do(func() (err error) {
			path, err = makeOwn(own.Parent, cmp.Or(a.tmp, os.TempDir()), id)
			return err
		})
		if err != nil {
			return nil, yr.Wrap("runtime_env", yr.DiskFailed, err)
		}
		own.Parent = path
		d.mu.Lock()
		d.own[id] = own
		d.mu.Unlock()
		vars[ownDirVariable] = path
	}
	return vars, nil
}

func makeOwn(parent, fallback string, id yr.ID) (string, error) {
	path := filepath.Join(parent, id.String())
	if filepath.IsAbs(parent) && os.Mkdir(path, 0o700) == nil {
		return path, nil
	}
	path = filepath.Join(fallback, id.String())
	return path, os.MkdirAll(path, 0o700)
}

const ttlSuffix = ".ttl"

// tenantMark begins the name of a folder with a tenant's shared directories, whose names are then "@TENANT/NAME".
const tenantMark = "@"

// ttlFile is never in a tenant's folder, where it could be replaced by a link.
func (d *dirs) ttlFile(name string) string {
	return filepath.Join(d.root, strings.ReplaceAll(name, "/", tenantMark)+ttlSuffix)
}

// forgetTenant is told that the shared directories of a tenant are being removed.
func (d *dirs) forgetTenant(tenant yr.Tenant) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.shared {
		if filepath.Dir(name) == tenantMark+folderName(tenant) {
			delete(d.shared, name)
			_ = os.Remove(d.ttlFile(name))
		}
	}
}

func (d *dirs) use(id yr.ID, name string, ttl time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.shared[name]
	if s == nil {
		s = &shared{}
		d.shared[name] = s
	}
	s.users++
	s.ttl = ttl
	d.uses[id] = name
}

// given is what a run file remembers of a worker's directories.
func (d *dirs) given(id yr.ID) (own *OwnDir, name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if o, ok := d.own[id]; ok {
		own = &o
	}
	return own, d.uses[id]
}

// adopt takes over what an earlier daemon gave to a worker that lives.
func (d *dirs) adopt(id yr.ID, own *OwnDir, name string) {
	if own != nil {
		d.mu.Lock()
		d.own[id] = *own
		d.mu.Unlock()
	}
	if name != "" {
		d.use(id, name, d.ttlOf(name))
	}
}

func (d *dirs) ttlOf(name string) time.Duration {
	text, _ := os.ReadFile(d.ttlFile(name))
	seconds, _ := strconv.ParseInt(string(text), 10, 64)
	return time.Duration(seconds) * time.Second
}

// inherit takes over the shared directories of an earlier daemon; nobody uses them until a worker is adopted.
func (d *dirs) inherit() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.inheritFrom("")
}

func (d *dirs) inheritFrom(folder string) {
	entries, _ := os.ReadDir(filepath.Join(d.root, folder))
	for _, e := range entries {
		switch name := filepath.Join(folder, e.Name()); {
		case !e.IsDir():
		case folder == "" && strings.HasPrefix(name, tenantMark):
			d.inheritFrom(name)
		case d.shared[name] == nil:
			d.shared[name] = &shared{ttl: d.ttlOf(name), left: time.Now()}
		}
	}
}

// release is told that a worker has ended.
func (d *dirs) release(id yr.ID) {
	d.mu.Lock()
	own, has := d.own[id]
	delete(d.own, id)
	if s := d.shared[d.uses[id]]; s != nil {
		if s.users--; s.users == 0 {
			s.left = time.Now()
		}
	}
	delete(d.uses, id)
	d.mu.Unlock()
	if has {
		if err := os.RemoveAll(own.Parent); err != nil {
			d.log.Warn().Err(err).Msg("the directory of a worker that has ended could not be removed")
		}
	}
}

// expire removes shared directories that nobody has used for their time.
func (d *dirs) expire() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, s := range d.shared {
		if s.users == 0 && time.Since(s.left) >= s.ttl {
			delete(d.shared, name)
			// Under the lock: whoever asks for this name now must find it whole or gone.
			_ = os.RemoveAll(filepath.Join(d.root, name))
			_ = os.Remove(d.ttlFile(name))
		}
	}
}

// full lists the workers whose directories have more than they may, and says so.
func (d *dirs) full() map[yr.ID]string {
	d.mu.Lock()
	limited := map[yr.ID]OwnDir{}
	for id, own := range d.own {
		if own.QuotaMB > 0 {
			limited[id] = own
		}
	}
	d.mu.Unlock()
	full := map[yr.ID]string{}
	for id, own := range limited {
		if mb := pyenv.SizeOf(own.Parent) >> 20; mb > own.QuotaMB {
			full[id] = "its directory " + own.Parent + " has " + strconv.FormatInt(mb, 10) + " MB, more than its quota of " +
				strconv.FormatInt(own.QuotaMB, 10) + " MB"
		}
	}
	return full
}

// patrol looks after directories and environments until the launcher closes.
func (l *Launcher) patrol() {
	l.own.tidyPackages()
	look := time.NewTicker(lookAround)
	defer look.Stop()
	tidy := time.NewTicker(time.Hour)
	defer tidy.Stop()
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-tidy.C:
			l.own.tidyPackages()
			l.tidyAccounts()
		case <-look.C:
			l.lookAfterDirs()
		}
	}
}

func (a *account) tidyPackages() {
	for _, speaks := range a.languages {
		if installer, ok := speaks.(language.Installer); ok {
			installer.Tidy()
		}
	}
}

// lookAfterDirs removes directories whose time is over, and ends workers that have more in theirs than they may.
func (l *Launcher) lookAfterDirs() {
	l.dirs.expire()
	for id, why := range l.dirs.full() {
		l.killBecause(id, why)
	}
}

func (l *Launcher) killBecause(id yr.ID, why string) {
	l.mu.Lock()
	if w := l.workers[id]; w != nil {
		w.why = why
	}
	l.mu.Unlock()
	l.Kill(id)
}
