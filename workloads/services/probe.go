package services

// One health check of one instance: a request, an event or a command. readiness.go decides when to send it.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"yr/pkg/httpclient"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

const (
	probeTimeout        = 5 * time.Second
	commandProbeTimeout = 30 * time.Second
	// A response's body is read within these limits, so that the server logs no broken pipe.
	probeBody, probeBodyTimeout = 64 << 10, time.Second
)

// statusError is a response that fails a health check.
type statusError struct {
	path   string
	status int
}

func (e *statusError) Error() string {
	return fmt.Sprintf("%s answers with status %d", e.path, e.status)
}

// probe runs the function's health check, and returns the reason why the instance is not ready.
func (rev *revision) probe(ctx context.Context, h *host) error {
	service := &rev.f.Service
	switch {
	case service.ReadyEvent != "":
		return rev.probeWithEvent(ctx, h)
	case service.ReadyCommand != "":
		return rev.probeWithCommand(ctx, h)
	case rev.needsPage():
		_, err := rev.checkReadyPage(ctx, h)
		return err
	}
	page, err := rev.pageAt(h, service.ReadyPath)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	status, _, err := rev.get(ctx, h, page)
	if err == nil && status >= http.StatusBadRequest {
		return &statusError{service.ReadyPath, status}
	}
	return err
}

func (rev *revision) probeWithEvent(ctx context.Context, h *host) error {
	ctx, cancel := context.WithTimeout(ctx, seconds(rev.f.Service.Timeout))
	defer cancel()
	ref := h.Call(context.WithoutCancel(ctx), "handle", "health-check", []byte{}, []byte(rev.f.Service.ReadyEvent), nil)
	defer ref.Release()
	view, err := ref.View(ctx)
	if err != nil {
		return Lost.Errorf("the handler gives no answer: %s", core.Reason(err))
	}
	defer view.Release()
	rep, _, err := splitReport(view.Bytes())
	if rep.Failure != nil {
		return rep.Failure
	}
	return err
}

func (rev *revision) probeWithCommand(ctx context.Context, h *host) error {
	ctx, cancel := context.WithTimeout(ctx, commandProbeTimeout+probeTimeout)
	defer cancel()
	ref := h.Call(context.WithoutCancel(ctx), "check", rev.f.Service.ReadyCommand, commandProbeTimeout.Seconds())
	defer ref.Release()
	problem, err := yr.Get[string](ctx, ref)
	if err != nil {
		return Lost.Errorf("the instance gives no answer: %s", core.Reason(err))
	}
	if problem != "" {
		return errors.New(problem)
	}
	return nil
}

// pageAt returns the URL of a path as the application sees it. A site with a host name is asked as if over HTTPS.
func (rev *revision) pageAt(h *host, path string) (*url.URL, error) {
	if siteName(rev.f) != "" {
		return url.Parse("https://" + rev.probeHost(h) + path)
	}
	return url.Parse("http://" + rev.probeHost(h) + path)
}

// get sends a request to a web application, and returns the response's status and Location.
func (rev *revision) get(ctx context.Context, h *host, page *url.URL) (status int, location string, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+page.Host+page.RequestURI(), nil)
	if err != nil {
		return 0, "", err
	}
	r.Close = true
	r.Header.Set("User-Agent", "yr-health-check")
	if page.Scheme == "https" {
		r.Header.Set("X-Forwarded-Proto", "https")
	}
	if h.Interface != core.InterfaceHTTP {
		r.Header.Set("X-Yr-App", h.Secret+"  127.0.0.1") // the secret, an empty prefix and the client
	}
	client := httpclient.New(httpclient.Options{
		Dial: func(ctx context.Context, _ string) (net.Conn, error) { return rev.s.dialHost(ctx, h) },
	})
	resp, err := client.Transport.RoundTrip(r)
	if err != nil {
		return 0, "", fmt.Errorf("%s gives no answer: %w", r.URL.Path, err)
	}
	defer resp.Body.Close()
	defer time.AfterFunc(probeBodyTimeout, cancel).Stop()
	_, _ = io.CopyN(io.Discard, resp.Body, probeBody)
	return resp.StatusCode, resp.Header.Get("Location"), nil
}

// probeHost returns the Host header of a health check. Frameworks such as Django refuse names that they do not know.
func (rev *revision) probeHost(h *host) string {
	if name := siteName(rev.f); name != "" {
		return name
	}
	if h.Interface == core.InterfaceHTTP {
		return commandAddress(h.Socket)
	}
	return "127.0.0.1"
}

// siteName returns the first host name of a function, or "".
func siteName(f *core.Function) string {
	for _, name := range f.Hosts {
		if name != core.AnyHost {
			return name
		}
	}
	return ""
}

// commandAddress returns the address at which a command listens, as the command sees it.
func commandAddress(socket string) string {
	if strings.HasPrefix(socket, containerPrefix) && len(socket) == socketNameLen {
		socket = socket[socketNameLen-innerNameLen:]
	}
	_, address := appAddress(socket)
	return address
}
