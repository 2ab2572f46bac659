// Package images pulls container images from registries and OCI archives, and caches their unpacked file systems.
package images

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/moby/go-archive"

	"yr/pkg/space"
	"yr/pkg/yr"
)

// ArchivePrefix begins a reference to an OCI archive on the node.
const ArchivePrefix = "oci-archive:"

var platform = v1.Platform{OS: "linux", Architecture: runtime.GOARCH}

// Pin adds the digest that a tag has now to a reference. It leaves other references, and the empty one, as they are.
func Pin(ctx context.Context, reference string) (string, error) {
	if reference == "" || strings.Contains(reference, "@") || strings.HasPrefix(reference, ArchivePrefix) {
		return reference, nil
	}
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	digest, err := currentDigest(ctx, reference)
	if err != nil {
		return "", explain(reference, err)
	}
	return reference + "@" + digest, nil
}

// open calls use with an image whose layers have not been read, the digest that pins it, and its registry. If use fails
// for a mirror, it is called again. An archive has no registry, and is extracted to scratch.
func open(ctx context.Context, reference, scratch string, use func(v1.Image, v1.Hash, *endpoint) error) error {
	if path, ok := strings.CutPrefix(reference, ArchivePrefix); ok {
		path, wanted, _ := strings.Cut(path, "@")
		image, err := fromArchive(path, scratch)
		if err != nil {
			return err
		}
		digest, err := image.Digest()
		if err != nil {
			return err
		}
		if wanted != "" && wanted != digest.String() {
			return fmt.Errorf("the archive now holds the image %s; restore the old archive", digest)
		}
		return use(image, digest, nil)
	}
	return atRegistry(reference, func(e *endpoint) error {
		found, err := remote.Get(e.reference, e.options(ctx)...)
		if err != nil {
			return err
		}
		image, err := found.Image()
		if err != nil {
			return err
		}
		return use(image, found.Digest, e)
	})
}

func fromArchive(path, scratch string) (v1.Image, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if err := errors.Join(os.Mkdir(scratch, 0o700), archive.Untar(file, scratch, &archive.TarOptions{NoLchown: true})); err != nil {
		return nil, err
	}
	index, err := layout.ImageIndexFromPath(scratch)
	matches := func(d v1.Descriptor) bool { return d.Platform == nil || d.Platform.Satisfies(platform) }
	for depth := 0; err == nil && depth < 2; depth++ { // an image for several platforms is an index in the index
		if found, _ := partial.FindImages(index, matches); len(found) > 0 {
			return found[0], nil
		}
		if nested, _ := partial.FindIndexes(index, matches); len(nested) > 0 {
			index = nested[0]
		}
	}
	return nil, fmt.Errorf("the file is no OCI archive with an image for %s", platform)
}

// explain adds a remedy to the error of a pull.
func explain(reference string, err error) error {
	op := fmt.Sprintf("image %.300s", reference)
	if mirrored, ok := errors.AsType[*mirroredError](err); ok {
		own := explain(reference, mirrored.error)
		return yr.E(op, yr.CodeOf(own), "%s%s", yr.Reason(own), mirrored.mirrors)
	}
	response, _ := errors.AsType[*transport.Error](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, lacksTLS := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case errors.Is(err, yr.DiskFull):
		return yr.Wrap(op, yr.DiskFull, err)
	case space.IsExhausted(err):
		return yr.E(op, yr.DiskFull, "the node's disk is full; free some space, or lower values.containers.cache_mb")
	case untrusted:
		return yr.E(op, yr.UserCodeLoad, "the registry's certificate is not valid here; if it has its own authority, "+
			"save that as HOST/ca.crt in values.registries.certs_dir")
	case response != nil && response.StatusCode == http.StatusNotFound:
		return yr.E(op, yr.UserCodeLoad, "the registry has no such image; check its name and tag")
	case isDenied(err):
		return yr.E(op, yr.UserCodeLoad, "the registry denies access; check the name, and the credentials in ~/.docker/config.json of the node's user")
	case response != nil: // its body is left out, because a tenant can name any server that the node reaches
		return yr.E(op, yr.UserCodeLoad, "the registry responded with status %d; try again later", response.StatusCode)
	case lacksTLS, errors.Is(err, http.ErrSchemeMismatch):
		return yr.E(op, yr.UserCodeLoad, "the registry has no TLS; to allow that, add it to values.registries.plain_http")
	case strings.Contains(err.Error(), "link-local"): // the registry library has no type for these refusals
		return yr.E(op, yr.UserCodeLoad, "%v; to allow that address, add it to values.registries.private_hosts", err)
	case isUnreachable(err):
		return yr.E(op, yr.UserCodeLoad, "the registry cannot be reached (%v); check its address, or try again later", err)
	}
	return yr.Wrap(op, yr.UserCodeLoad, err)
}

func isDenied(err error) bool {
	response, ok := errors.AsType[*transport.Error](err)
	return ok && (response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden)
}

func isUnreachable(err error) bool {
	_, failed := errors.AsType[*net.OpError](err)
	return failed || errors.Is(err, context.DeadlineExceeded)
}
