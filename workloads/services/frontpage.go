package services

// The check of a web application that declares none: a release must not fail at / where the running release works.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"yr/pkg/edition"
	"yr/pkg/httpclient"
	"yr/pkg/retry"
	core "yr/pkg/yr"
)

const (
	frontPageTimeout  = 10 * time.Second // for all attempts
	frontPageAttempts = 3
	frontPagePause    = 300 * time.Millisecond
)

// FrontPage is how a release has answered a request for /. The zero value means that it was not asked.
type FrontPage struct {
	asked     bool
	failure   error
	newOrigin bool // see visit
}

func (p FrontPage) onlyRedirects() bool { return errors.Is(p.failure, errRedirected) }

// CheckAndCompare runs Check and CheckFrontPage, and leaves no instance of a refused release.
func (s *Services) CheckAndCompare(ctx context.Context, f *core.Function) (warning string, err error) {
	var before FrontPage
	if f.Service.Once { // Check stops the running copy
		before = s.RunningFrontPage(ctx, f)
	}
	if warning, err = s.Check(ctx, f); err != nil {
		return warning, err
	}
	ofFrontPage, err := s.CheckFrontPage(ctx, f, before)
	if err != nil {
		s.Discard(s.ctx, f)
		s.unmarkDisplaced(f)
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
		page := rev.askFrontPage(ctx, h)
		if _, hasEnded := errors.AsType[*httpclient.DialError](page.failure); !hasEnded {
			return page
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

// CheckFrontPage asks an instance that Check has left. It fails if that instance answers with a server error or only
// with a redirect, and the running release does not.
// before is the result of RunningFrontPage, or zero to have the running release asked now.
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
	page := rev.askFrontPage(ctx, hosts[0])
	failure := page.failure
	switch {
	case failure == nil || ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(failure, context.DeadlineExceeded):
		return fmt.Sprintf("the release is unchecked, because / gave no answer within %v; set readyPath", frontPageTimeout), nil
	case !rev.needsPage() && (page.onlyRedirects() || page.newOrigin):
		return fmt.Sprintf("the release has passed with a redirect, but %v. %s", failure, edition.RedirectedChecks.Advice()), nil
	}
	if !before.asked {
		before = s.RunningFrontPage(ctx, f)
	}
	if !before.asked && !f.Service.Once && !running.Service.Once {
		before = s.idleFrontPage(ctx, running)
	}
	if hadPage := before.asked && before.failure == nil; page.onlyRedirects() && !hadPage {
		return fmt.Sprintf("the release is unchecked, because %v; set readyPath", failure), nil
	}
	if before.failure != nil && !before.onlyRedirects() && !errors.Is(before.failure, context.DeadlineExceeded) {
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
	return rev.askFrontPage(ctx, h)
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

// askFrontPage has a failure if every attempt fails.
func (rev *revision) askFrontPage(ctx context.Context, h *host) FrontPage {
	ctx, cancel := context.WithTimeout(ctx, frontPageTimeout)
	defer cancel()
	first := rev.visitFrontPage(ctx, h)
	for attempt := 1; first.failure != nil && attempt < frontPageAttempts; attempt++ {
		if first.onlyRedirects() || !retry.Sleep(ctx, frontPagePause) {
			break
		}
		if again := rev.visitFrontPage(ctx, h); again.failure == nil {
			return again
		}
	}
	return first
}

func (rev *revision) visitFrontPage(ctx context.Context, h *host) FrontPage {
	v, err := rev.follow(ctx, h, "/")
	if v.status >= http.StatusInternalServerError {
		err = &statusError{v.path, v.status}
	}
	return FrontPage{asked: true, failure: err, newOrigin: v.newOrigin}
}
