package images

// Reaching a registry: its mirrors, its certificate authority, and plain HTTP.

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"yr/pkg/config"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

const maxRedirects = 10

var registries atomic.Pointer[config.Registries]

// Configure sets how this process reaches registries. Like the credentials, that is the same for all of its pulls.
func Configure(r config.Registries) { registries.Store(&r) }

// endpoint is an image at its registry, or at a mirror.
type endpoint struct {
	reference     name.Reference
	transport     *http.Transport
	privateHosts  []string // see referrals
	noCredentials error    // why the requests are anonymous, although a credential program is configured
}

// atRegistry calls use with each mirror of a reference and then with its registry, until use succeeds.
func atRegistry(reference string, use func(*endpoint) error) error {
	parsed, err := name.ParseReference(reference)
	if err != nil {
		return fmt.Errorf("%w; write [REGISTRY/]NAME[:TAG] or %sPATH", err, ArchivePrefix)
	}
	settings := registries.Load()
	if settings == nil {
		settings = &config.Registries{}
	}
	try := func(host string) error {
		e, err := newEndpoint(settings, host, parsed)
		if err != nil {
			return err
		}
		defer e.transport.CloseIdleConnections()
		err = use(e)
		if isDenied(err) && e.noCredentials != nil {
			return fmt.Errorf("the registry denies access without credentials; install their program: %w", e.noCredentials)
		}
		return err
	}
	host, failures := parsed.Context().RegistryStr(), ""
	for _, m := range settings.Mirrors {
		mirrored, err := name.NewRegistry(m.Registry) // normalizes the names of Docker Hub
		if err != nil || mirrored.RegistryStr() != host {
			continue
		}
		err = try(m.Host)
		if err == nil {
			return nil
		}
		failures += fmt.Sprintf(". At its mirror %s, %s", m.Host, yr.Reason(explain(reference, err)))
	}
	err = try(host)
	if err != nil && failures != "" {
		return &mirroredError{err, failures}
	}
	return err
}

// mirroredError is the error of a registry whose mirrors have failed as well.
type mirroredError struct {
	error
	mirrors string // a sentence for each
}

func (e *mirroredError) Unwrap() error { return e.error }

func newEndpoint(settings *config.Registries, host string, image name.Reference) (*endpoint, error) {
	var options []name.Option
	if slices.Contains(settings.PlainHTTP, host) {
		options = append(options, name.Insecure)
	}
	registry, err := name.NewRegistry(host, options...)
	if err != nil {
		return nil, err
	}
	repository := registry.Repo(image.Context().RepositoryStr())
	e := &endpoint{
		reference: repository.Tag(image.Identifier()), transport: remote.DefaultTransport.(*http.Transport).Clone(),
		privateHosts: settings.PrivateHosts,
	}
	if _, pinned := image.(name.Digest); pinned {
		e.reference = repository.Digest(image.Identifier())
	}
	if settings.CertsDir != "" && filepath.IsLocal(host) {
		e.transport.TLSClientConfig, err = trusting(filepath.Join(settings.CertsDir, host))
	}
	return e, err
}

// trusting adds the authorities in the *.crt files of a directory, which need not exist, to those of the machine.
func trusting(dir string) (*tls.Config, error) {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if filepath.Ext(path) != ".crt" {
			continue
		}
		text, err := textfile.ReadRaw(path, textfile.MaxBytes)
		if err != nil {
			return nil, err
		}
		if !roots.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s has no certificate; save the registry's authority there in PEM form", path)
		}
	}
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, nil
}

func (e *endpoint) options(ctx context.Context) []remote.Option {
	return []remote.Option{
		remote.WithContext(ctx), remote.WithPlatform(platform), remote.WithTransport(referrals{e.transport, e.privateHosts}),
		remote.WithAuthFromKeychain(e),
	}
}

// client returns an HTTP client that may pull from the endpoint's repository.
func (e *endpoint) client(ctx context.Context) (*http.Client, error) {
	repository := e.reference.Context()
	auth, err := authn.Resolve(ctx, e, repository)
	if err != nil {
		return nil, err
	}
	scopes := []string{repository.Scope(transport.PullScope)}
	authorized, err := transport.NewWithContext(ctx, repository.Registry, auth, referrals{e.transport, e.privateHosts}, scopes)
	return &http.Client{Transport: authorized, CheckRedirect: checkRedirect}, err
}

// checkRedirect keeps a registry from directing a download to another address in the node's own network.
func checkRedirect(next *http.Request, via []*http.Request) error {
	if len(via) >= maxRedirects {
		return fmt.Errorf("the registry redirects more than %d times", maxRedirects)
	}
	host := next.URL.Hostname()
	ip, _ := netip.ParseAddr(host) // invalid for a name
	isInternal := ip.IsValid() && (ip.IsPrivate() || !ip.IsGlobalUnicast())
	if isInternal && host != via[0].URL.Hostname() {
		return fmt.Errorf("the registry redirects to the private or link-local address %s", next.URL.Host)
	}
	return nil
}

// currentDigest asks for a tag's digest with HEAD, which registries do not count as a pull. Some support only GET.
func currentDigest(ctx context.Context, reference string) (digest string, _ error) {
	err := atRegistry(reference, func(e *endpoint) error {
		head, err := remote.Head(e.reference, e.options(ctx)...)
		if err == nil {
			digest = head.Digest.String()
		}
		if err == nil || isUnreachable(err) {
			return err
		}
		found, err := remote.Get(e.reference, e.options(ctx)...)
		if err == nil {
			digest = found.Digest.String()
		}
		return err
	})
	return digest, err
}
