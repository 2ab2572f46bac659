package java

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

const containedJar = language.ContainerDir + "/" + runtimeJar

// OrderContained implements language.Contained. The image brings java, and yr mounts the node's own worker jar.
func (j *Java) OrderContained(_ context.Context, c *language.Container, o *language.Order) ([]yr.Mount, error) {
	jars, err := j.workerJars(j.host.Env, nil)
	if err := cmp.Or(err, j.Order(c.Spec, o)); err != nil {
		return nil, err
	}
	image, err := os.OpenRoot(c.Image.Root())
	if err != nil {
		return nil, err
	}
	defer image.Close()
	inContainer := func(path string) fs.FS {
		path = filepath.Join("/", strings.ToValidUTF8(path, ""))
		for _, m := range c.Mounts {
			if m.Target == path {
				return os.DirFS(m.Source)
			}
		}
		dir, _ := fs.Sub(image.FS(), filepath.Join(".", path)) // the path is valid
		return dir
	}
	o.Env[classPathVariable] = strings.Join(classPathIn(inContainer, c.Spec, o.Paths), ":")
	if o.Env["LC_ALL"]+o.Env["LC_CTYPE"]+o.Env["LANG"] == "" {
		o.Env["LC_CTYPE"] = "C.UTF-8"
	}
	options := append(heapOptions(c.Spec.Need, o.Env), strings.Fields(o.Env[optionsVariable])...)
	o.Command = workerCommand(cmp.Or(o.Env[javaVariable], "java"), []string{containedJar}, options)
	return []yr.Mount{{Source: jars[0], Target: containedJar}}, nil
}
