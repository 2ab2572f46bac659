// Package images pulls container images from registries and OCI archives, and caches their unpacked file systems.
package images

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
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
	found, err := fromRegistry(ctx, reference)
	if err != nil {
		return "", explain(reference, err)
	}
	return reference + "@" + found.Digest.String(), nil
}

// open returns an image whose layers have not been read, and the digest that pins it. An archive is extracted to scratch.
func open(ctx context.Context, reference, scratch string) (v1.Image, v1.Hash, error) {
	if path, ok := strings.CutPrefix(reference, ArchivePrefix); ok {
		path, wanted, _ := strings.Cut(path, "@")
		image, err := fromArchive(path, scratch)
		if err != nil {
			return nil, v1.Hash{}, err
		}
		digest, err := image.Digest()
		if err == nil && wanted != "" && wanted != digest.String() {
			err = fmt.Errorf("the archive now holds the image %s; restore the old archive", digest)
		}
		return image, digest, err
	}
	found, err := fromRegistry(ctx, reference)
	if err != nil {
		return nil, v1.Hash{}, err
	}
	image, err := found.Image()
	return image, found.Digest, err
}

func fromRegistry(ctx context.Context, reference string) (*remote.Descriptor, error) {
	parsed, err := name.ParseReference(reference)
	if err != nil {
		return nil, fmt.Errorf("%w; write [REGISTRY/]NAME[:TAG] or %sPATH", err, ArchivePrefix)
	}
	return remote.Get(parsed, remote.WithContext(ctx), remote.WithPlatform(platform), remote.WithAuthFromKeychain(authn.DefaultKeychain))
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
	response, _ := errors.AsType[*transport.Error](err)
	_, unreachable := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, yr.DiskFull):
		return yr.Wrap(op, yr.DiskFull, err)
	case space.IsExhausted(err):
		return yr.E(op, yr.DiskFull, "the node's disk is full; free some space, or lower values.containers.cache_mb")
	case response != nil && response.StatusCode == http.StatusNotFound:
		return yr.E(op, yr.UserCodeLoad, "the registry has no such image; check its name and tag")
	case response != nil && (response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden):
		return yr.E(op, yr.UserCodeLoad, "the registry denies access; check the name, and the credentials in ~/.docker/config.json of the node's user")
	case response != nil: // its body is left out, because a tenant can name any server that the node reaches
		return yr.E(op, yr.UserCodeLoad, "the registry responded with status %d; try again later", response.StatusCode)
	case unreachable, errors.Is(err, context.DeadlineExceeded):
		return yr.E(op, yr.UserCodeLoad, "the registry cannot be reached (%v); check its address, or try again later", err)
	}
	return yr.Wrap(op, yr.UserCodeLoad, err)
}
