package multinode

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"yr/pkg/packages"
	"yr/workloads/tasks"
)

// maxBuildFile bounds the Dockerfile, and requirements.txt.
const maxBuildFile = 1 << 20

// readSource turns the context of a build into a package, and its Dockerfile into an environment.
func readSource(body io.Reader, dockerfile string) (_ []byte, e tasks.Environment, err error) {
	buffered := bufio.NewReader(body)
	body = buffered
	if magic, _ := buffered.Peek(2); string(magic) == "\x1f\x8b" {
		if body, err = gzip.NewReader(body); err != nil {
			return nil, e, err
		}
	}
	var packed bytes.Buffer
	in, out := tar.NewReader(io.LimitReader(body, packages.MaxUnpacked)), zip.NewWriter(&packed)
	buildFiles := map[string]*strings.Builder{dockerfile: {}, "requirements.txt": {}}
	for size := int64(0); ; {
		header, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, e, err
		}
		size += header.Size
		if size > packages.MaxUnpacked || packed.Len() > packages.MaxBytes {
			return nil, e, fmt.Errorf("it has more than %d MiB, or %d MiB packed; name in .dockerignore what is not needed", packages.MaxUnpacked>>20, packages.MaxBytes>>20)
		}
		to, err := entry(out, header)
		if err != nil {
			return nil, e, err
		}
		if text := buildFiles[path.Clean(header.Name)]; text != nil {
			to = io.MultiWriter(to, text)
			if header.Size > maxBuildFile {
				return nil, e, fmt.Errorf("%s has more than %d bytes", header.Name, maxBuildFile)
			}
		}
		if _, err := io.CopyN(to, in, header.Size); err != nil {
			return nil, e, err
		}
	}
	if err := out.Close(); err != nil {
		return nil, e, err
	}
	e, err = readDockerfile(buildFiles[dockerfile].String(), buildFiles["requirements.txt"].String())
	return packed.Bytes(), e, err
}

// entry returns where the content of a file goes. Times are left out, so that equal folders are one package.
func entry(out *zip.Writer, h *tar.Header) (io.Writer, error) {
	name := path.Clean(h.Name)
	needless := func(part string) bool { return slices.Contains([]string{".", ".git", ".venv", "__pycache__"}, part) }
	switch {
	case strings.HasPrefix(name, "multinode-dist-") || slices.ContainsFunc(strings.Split(name, "/"), needless):
		return io.Discard, nil
	case h.Typeflag == tar.TypeDir:
		name += "/"
	case h.Typeflag != tar.TypeReg:
		return nil, fmt.Errorf("%.200q is a link or a device; put the file itself there, or name it in .dockerignore", name)
	}
	header := &zip.FileHeader{Name: name, Method: zip.Deflate}
	header.SetMode(h.FileInfo().Mode())
	return out.CreateHeader(header)
}
