package services

// The check of a web application that declares none: a release must not fail at / where the running release works.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"yr/pkg/httpclient"
	"yr/pkg/retry"
	core "yr/pkg/yr"
)

const (
	frontPageTimeout  = 10 * time.Second // for all attempts
	frontPageAttempts = 3
	frontPagePause    = 300 * time.Millisecond
	maxRedirects      = 5
)

// FrontPage is how a release has answered a request for /. The zero value means that it was not asked.
type FrontPage struct {
	asked   bool
	failure error
}

// CheckAndCompare runs Check and CheckFrontPage, and leaves no instance of a refused release.
func (s *Services) CheckAndCompare(ctx context.Context, f *core.Function) (warning string, err error) {
	if warning, err = s.Check(ctx, f); err != nil {
		return warning, err
	}
	ofFrontPage, err := s.CheckFrontPage(ctx, f, FrontPage{})
	if err != nil {
		s.Discard(s.ctx, f)
	}
	return strings.Trim(warning+"; "+ofFrontPage, "; "), err
}

// RunningFrontPage asks the registered release that next is to replace. It starts no instance, and asks nothing if
// CheckFrontPage would not compare the two.
func (s *Services) RunningFrontPage(ctx context.Context, next *core.Function) FrontPage {
	running := s.comparableRelease(next)
	if running == nil {
		return FrontPage{}
	}
	rev := s.newRevision(running)
	for _, h := range rev.publishedHosts(ctx, func(m metadata) bool { return m.Revision == running.Revision }) {
		err := rev.askFrontPage(ctx, h)
		if _, hasEnded := errors.AsType[*httpclient.DialError](err); !hasEnded {
			return FrontPage{true, err}
		}
	}
	return FrontPage{}
}

// comparableRelease returns the web application that next replaces, or nil if there is none or next has its own check.
func (s *Services) comparableRelease(next *core.Function) *core.Function {
	u, _ := core.ParseURN(next.URN)
	running := s.opt.Registry.Get(u)
	if running == nil || !core.IsWebApp(running.Service.Interface) || next.Service.HasHealthCheck() {
		return nil
	}
	return running
}

// CheckFrontPage asks an instance that Check has left. It fails if that instance answers with a server error and the
// running release does not. before is the result of RunningFrontPage, or zero to have the running release asked now.
func (s *Services) CheckFrontPage(ctx context.Context, f *core.Function, before FrontPage) (warning string, _ error) {
	running := s.comparableRelease(f)
	if running == nil || !core.IsWebApp(f.Service.Interface) {
		return "", nil
	}
	rev, spec, err := s.trialOf(f)
	if err != nil {
		return "", err
	}
	hosts := rev.publishedHosts(ctx, func(m metadata) bool { return m.Revision == trialRevision && m.Spec == digest(spec) })
	if len(hosts) == 0 { // Check has warned that there is no room
		return "", nil
	}
	failure := rev.askFrontPage(ctx, hosts[0])
	switch {
	case failure == nil || ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(failure, context.DeadlineExceeded):
		return fmt.Sprintf("the release is unchecked, because / gave no answer within %v; set readyPath", frontPageTimeout), nil
	}
	if !before.asked {
		before = s.RunningFrontPage(ctx, f)
	}
	if !before.asked {
		before = s.idleFrontPage(ctx, running)
	}
	if before.failure != nil && !errors.Is(before.failure, context.DeadlineExceeded) {
		return fmt.Sprintf("%v, and the previous release failed too", failure), nil
	}
	return "", InitFailed.Errorf("the release is refused, and the running one stays: %v. `yr logs %s` shows why. "+
		"Correct that, name another page with readyPath, or deploy with --allow-server-errors", failure, f.AtRest().Name)
}

// idleFrontPage starts an instance of a release that has none, and asks it.
func (s *Services) idleFrontPage(ctx context.Context, f *core.Function) FrontPage {
	if f.Application != "" && f.Service.Command != "" { // it would run the new release's files in the working directory
		return FrontPage{}
	}
	rev := s.newRevision(f)
	h, _, err := rev.startTrialInstance(ctx, time.Second, "start")
	if err != nil {
		return FrontPage{}
	}
	defer h.Stop(ctx)
	return FrontPage{true, rev.askFrontPage(ctx, h)}
}

// publishedHosts returns instances of the function, whoever holds them. They can only be dialed, and have no Worker.
func (rev *revision) publishedHosts(ctx context.Context, wanted func(metadata) bool) (hosts []*host) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	found, _ := rev.s.opt.Workers.Find(ctx, rev.group()) // without the records, no release can be stored either
	for _, r := range found {
		var m metadata
		if json.Unmarshal(r.Metadata, &m) == nil && wanted(m) {
			hosts = append(hosts, &host{loadResult: m.Loaded, address: r.Address})
		}
	}
	return hosts
}

// askFrontPage returns an error if every attempt fails.
func (rev *revision) askFrontPage(ctx context.Context, h *host) error {
	ctx, cancel := context.WithTimeout(ctx, frontPageTimeout)
	defer cancel()
	first := rev.visit(ctx, h)
	for attempt := 1; first != nil && attempt < frontPageAttempts && retry.Sleep(ctx, frontPagePause); attempt++ {
		if rev.visit(ctx, h) == nil {
			return nil
		}
	}
	return first
}

// visit requests /, and follows redirects within the application, such as that to a login page.
func (rev *revision) visit(ctx context.Context, h *host) error {
	page := &url.URL{Scheme: "http", Host: rev.probeHost(h), Path: "/"}
	for range maxRedirects + 1 {
		status, location, err := rev.get(ctx, h, page.RequestURI())
		if status >= http.StatusInternalServerError {
			return &statusError{page.Path, status}
		}
		if location == "" {
			return err
		}
		page, _ = page.Parse(location)
		if page == nil || page.Host != rev.probeHost(h) && !slices.Contains(rev.f.Hosts, page.Hostname()) {
			break
		}
	}
	return nil
}
