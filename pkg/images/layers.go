package images

// Downloaded layers are files in the cache's directory, named by their digest. All images share them. A file that is
// shorter than its layer is an interrupted download, and each use verifies the checksum.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"golang.org/x/sys/unix"

	"yr/pkg/retry"
)

const (
	layerPrefix = "layer-"
	// downloadAttempts is how many attempts in a row may fail without bringing a layer further.
	downloadAttempts = 5
	retryDelay       = 100 * time.Millisecond
)

// errInterrupted marks a download that a later attempt can continue.
var errInterrupted = errors.New("the download was interrupted")

// download is an image of a registry whose layers are read through the cache.
type download struct {
	v1.Image
	ctx      context.Context
	opt      *Options
	from     *endpoint
	files    map[string]int64 // receives the name and size of each layer's file
	progress func(layer, layers int, bytes int64)
}

// Layers implements v1.Image.
func (d *download) Layers() ([]v1.Layer, error) {
	manifest, err := d.Manifest()
	if err != nil {
		return nil, err
	}
	layers, err := d.Image.Layers()
	if err != nil {
		return nil, err
	}
	client, err := d.from.client(d.ctx)
	if err != nil {
		return nil, err
	}
	left := d.opt.MaxImageBytes
	for i, described := range manifest.Layers[:min(len(layers), len(manifest.Layers))] {
		if len(described.URLs) > 0 || described.Data != nil { // the registry need not have such a layer
			continue
		}
		if described.Size < 0 || described.Size > left {
			return nil, fmt.Errorf("its layers are larger than %d MB; raise values.containers.max_image_mb",
				d.opt.MaxImageBytes>>20)
		}
		left -= described.Size
		d.files[layerPrefix+described.Digest.Hex] = described.Size
		layers[i], err = partial.CompressedToLayer(&cachedLayer{
			CompressedLayer: layers[i], download: d, client: client, described: described,
			progress: func(bytes int64) { d.progress(i+1, len(layers), bytes) },
		})
		if err != nil {
			return nil, err
		}
	}
	return layers, nil
}

type cachedLayer struct {
	partial.CompressedLayer
	download  *download
	client    *http.Client
	described v1.Descriptor
	progress  func(bytes int64)

	file   *os.File
	length int64 // of file
}

// Compressed downloads what the layer's file lacks, and returns the file.
func (l *cachedLayer) Compressed() (_ io.ReadCloser, err error) {
	path := filepath.Join(l.download.opt.Dir, layerPrefix+l.described.Digest.Hex)
	l.file, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := l.complete(); err != nil {
		return nil, errors.Join(err, l.file.Close())
	}
	return l.file, nil
}

func (l *cachedLayer) complete() error {
	fd := int(l.file.Fd())
	for errors.Is(unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) { // another pull downloads the layer
		l.progress(0)
		if !retry.Sleep(l.download.ctx, retryDelay) {
			return l.download.ctx.Err()
		}
	}
	defer func() { _ = unix.Flock(fd, unix.LOCK_UN) }()
	info, err := l.file.Stat()
	if err != nil {
		return err
	}
	l.length = info.Size()
	for hadBytes := l.length > 0; ; hadBytes = false {
		if err := l.fetch(); err != nil {
			return err
		}
		sum, _, err := v1.SHA256(&countingReader{Reader: io.NewSectionReader(l.file, 0, l.length), progress: l.progress})
		if err != nil || sum == l.described.Digest {
			return err
		}
		l.length = 0
		if err := l.file.Truncate(0); err != nil {
			return err
		}
		if !hadBytes { // otherwise the file may have been damaged, as by a power failure
			return fmt.Errorf("the registry sent bytes with the checksum %s; push the image again", sum)
		}
	}
}

func (l *cachedLayer) fetch() error {
	for failures, furthest := 0, l.length; l.length < l.described.Size; {
		err := l.fetchRest()
		if !errors.Is(err, errInterrupted) {
			return err
		}
		failures++
		if l.length > furthest {
			failures, furthest = 0, l.length
		}
		if failures == downloadAttempts || !retry.Sleep(l.download.ctx, retryDelay<<failures) {
			return err
		}
	}
	return nil
}

func (l *cachedLayer) fetchRest() error {
	at := l.download.from.reference.Context()
	url := fmt.Sprintf("%s://%s/v2/%s/blobs/%s", at.Scheme(), at.RegistryStr(), at.RepositoryStr(), l.described.Digest)
	request, err := http.NewRequestWithContext(l.download.ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	if l.length > 0 {
		request.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", l.length, l.described.Size-1))
	}
	response, err := l.client.Do(request)
	if err != nil {
		return interrupted(err)
	}
	defer response.Body.Close()
	if err := transport.CheckError(response, http.StatusOK, http.StatusPartialContent); err != nil {
		if response.StatusCode >= http.StatusInternalServerError || response.StatusCode == http.StatusTooManyRequests {
			return interrupted(err)
		}
		return err
	}
	if response.StatusCode == http.StatusOK { // a registry may ignore the range
		l.length = 0
	}
	return l.appendFrom(response.Body)
}

func (l *cachedLayer) appendFrom(body io.Reader) error {
	buffer := make([]byte, 256<<10)
	for l.length < l.described.Size {
		n, readErr := body.Read(buffer[:min(int64(len(buffer)), l.described.Size-l.length)])
		if err := l.download.opt.Space.AdmitFiles(int64(n)); err != nil {
			return err
		}
		if _, err := l.file.WriteAt(buffer[:n], l.length); err != nil {
			return err
		}
		l.length += int64(n)
		l.progress(l.length)
		if readErr != nil && l.length < l.described.Size {
			return interrupted(readErr)
		}
	}
	return nil
}

func interrupted(err error) error {
	return fmt.Errorf("%w (%w); try again, which continues it", errInterrupted, err)
}
