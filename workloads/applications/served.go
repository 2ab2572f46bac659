package applications

// Checks the keys files and buffer of a release's services, which gateway/frontend carries out.

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// Limits of Service.Files.
const (
	maxServedFolders = 20
	maxServedPath    = 200 // bytes of a URL path, and of a folder
)

var djangoPackage = regexp.MustCompile(`(?i)^(django|wagtail)`)

// checkServing refuses declarations that are wrong, or that some node would ignore.
func (r *rollout) checkServing() error {
	m := &r.next.Manifest
	for _, s := range m.Services {
		if err := checkServedFolders(m, &s.Settings); err != nil {
			return r.id.errorf(yr.ParamInvalid, "service %s: %v", s.Name, err)
		}
		if err := r.opt.Member.CheckServing(&s.Settings); err != nil {
			return err
		}
	}
	r.noteMediaOfCommand()
	return nil
}

func checkServedFolders(m *appspec.Manifest, s *yr.Service) error {
	if len(s.Files) > maxServedFolders {
		return fmt.Errorf("files has %d folders, and at most %d are possible", len(s.Files), maxServedFolders)
	}
	for at, folder := range s.Files {
		relative, isAbsolute := strings.CutPrefix(at, "/")
		switch {
		case !isAbsolute || !isServedPath(relative) || !isServedPath(folder):
			return fmt.Errorf(`files has %.200q = %.200q; write a URL path below / and a folder of the project, `+
				`such as { "/media" = "media" }, with up to %d bytes each`, at, folder, maxServedPath)
		case s.Files[at+"/"] != "":
			return fmt.Errorf("files has both %s and %[1]s/; remove one", at)
		case !slices.ContainsFunc(m.Lasting, func(outer string) bool { return appspec.IsWithin(folder, outer) }):
			return fmt.Errorf("files serves only lasting folders; add %q to lasting in [tool.yr]", folder)
		}
	}
	return nil
}

func isServedPath(name string) bool {
	name = strings.TrimSuffix(name, "/")
	return fs.ValidPath(name) && name != "." && len(name) <= maxServedPath && !strings.ContainsAny(name, "*?#\x00")
}

// noteMediaOfCommand guesses at Django's uploads, because yr cannot read the settings of a command.
// The worker of an entry reports its own MEDIA_ROOT.
func (r *rollout) noteMediaOfCommand() {
	m := &r.next.Manifest
	media := slices.IndexFunc(m.Lasting, func(folder string) bool { return strings.HasPrefix(path.Base(folder), "media") })
	web := slices.IndexFunc(m.Services, func(s appspec.Service) bool { return s.Settings.Command != "" && !s.Settings.NoPort })
	servesFiles := slices.ContainsFunc(m.Services, func(s appspec.Service) bool { return len(s.Settings.Files) > 0 })
	usesDjango := m.Options.Env["DJANGO_SETTINGS_MODULE"] != "" ||
		slices.ContainsFunc(slices.Concat(m.Pip, m.Locked), djangoPackage.MatchString)
	if usesDjango && media >= 0 && web >= 0 && !servesFiles {
		r.notef(`yr does not serve the folder %s. If it is Django's MEDIA_ROOT, and every visitor may read it, `+
			`add files = { "/media" = %[1]q } with your MEDIA_URL to [tool.yr.services.%s]`, m.Lasting[media], m.Services[web].Name)
	}
}
