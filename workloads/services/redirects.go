package services

// Follows the redirects that a health check or the request for a front page gets. No request leaves the instance.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"yr/pkg/edition"
)

const maxRedirects = 5

// errRedirected marks a request that has reached no page of the service.
var errRedirected = errors.New("only answers with a redirect")

// visit is the last response to a request and its redirects.
type visit struct {
	path       string
	status     int
	redirected bool
	newOrigin  bool // the last request had another scheme or host than the first
}

// needsPage reports whether a redirect alone fails a check.
func (rev *revision) needsPage() bool {
	return edition.Edition(rev.f.Environment[edition.Variable]).Has(edition.RedirectedChecks)
}

// follow requests a path, and follows redirects within the service.
func (rev *revision) follow(ctx context.Context, h *host, path string) (v visit, _ error) {
	first, err := rev.pageAt(h, path)
	if err != nil {
		return v, err
	}
	page := first
	for range maxRedirects + 1 {
		status, location, err := rev.get(ctx, h, page)
		v.path, v.status, v.newOrigin = page.Path, status, page.Scheme != first.Scheme || page.Host != first.Host
		if err != nil || status < http.StatusMultipleChoices || status >= http.StatusBadRequest {
			return v, err
		}
		v.redirected = true
		next, err := page.Parse(location)
		switch {
		case err != nil || location == "":
			return v, fmt.Errorf("%s %w that has no valid Location", path, errRedirected)
		case rev.isOwnPage(first, next):
			if page.Scheme == "https" { // an application that ignores the forwarded scheme writes http
				next.Scheme = page.Scheme
			}
			page = next
		case next.Scheme == "https" && page.Scheme == "http": // as with Django's SECURE_SSL_HOST
			page = new(*page)
			page.Scheme = next.Scheme
		default:
			return v, fmt.Errorf("%s %w to %.100s, which is not among the service's hosts", path, errRedirected, next.Host)
		}
	}
	return v, fmt.Errorf("%s %w, more than %d times in a row", path, errRedirected, maxRedirects)
}

func (rev *revision) isOwnPage(first, page *url.URL) bool {
	return page.Host == first.Host || page.Host == first.Hostname() || slices.Contains(rev.f.Hosts, page.Hostname())
}

// checkReadyPage fails unless the ready path leads to a page that works.
func (rev *revision) checkReadyPage(ctx context.Context, h *host) (visit, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	v, err := rev.follow(ctx, h, rev.f.Service.ReadyPath)
	if errors.Is(err, errRedirected) {
		return v, fmt.Errorf("%w; set readyPath to a page that answers by itself", err)
	}
	if err == nil && v.status >= http.StatusBadRequest {
		return v, &statusError{v.path, v.status}
	}
	return v, err
}

// warnOfRedirect returns a warning if an instance of the old edition has passed its check with a redirect.
func (rev *revision) warnOfRedirect(ctx context.Context, h *host) string {
	if rev.f.Service.ReadyPath == "" || rev.needsPage() {
		return ""
	}
	v, err := rev.checkReadyPage(ctx, h)
	if !v.redirected {
		return ""
	}
	warning := "its health check has passed with only a redirect"
	if err != nil {
		warning += ", and would otherwise fail: " + err.Error()
	}
	return warning + ". " + edition.RedirectedChecks.Advice()
}
