package java

import (
	"archive/zip"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"yr/agent/launch/language"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Files that are built once for a JVM and the worker's jars, so that workers start quickly.

const (
	libraryName = "libyr-jni.so"
	archiveName = "classes.jsa"

	archiveDelay   = 200 * time.Millisecond // lets the first worker start first
	archiveTimeout = 2 * time.Minute
)

// Packages of the JDK into which programs written for Java 8 reflect.
var opened = []string{"io", "lang", "math", "net", "nio", "text", "time", "util"}

// A cache is a directory with the native library, and soon an archive of classes. Its name is
// new for each build of the jars, so that no spare of an older one is taken.
type cache struct {
	jvm   string
	jars  []string
	build string // times of the files
	dir   string
}

func (j *Java) cacheFor(ctx context.Context, jvm string, jars []string) (*cache, error) {
	c := &cache{jvm: jvm, jars: jars}
	files := append([]string{jvm}, jars...)
	for _, file := range files {
		info, err := os.Stat(file)
		if err != nil {
			return nil, yr.Wrap(op, yr.UserCodeLoad, err)
		}
		c.build += fmt.Sprintln(info.Size(), info.ModTime().UnixNano())
	}
	key := strings.Join(files, ":")

	j.mu.Lock()
	defer j.mu.Unlock()
	if j.caches == nil {
		j.caches = map[string]*cache{}
		_ = os.RemoveAll(j.opt.CacheDir) // an earlier daemon's
	}
	if old := j.caches[key]; old != nil {
		if old.build == c.build && !missing(filepath.Join(old.dir, libraryName)) {
			return old, nil
		}
		_ = os.RemoveAll(old.dir)
	}
	if err := c.unpack(j.opt.CacheDir); err != nil {
		return nil, yr.E(op, yr.UserCodeLoad, "cannot unpack the native library of %s: %v", jars[0], err)
	}
	j.caches[key] = c
	j.host.Go(func() { c.archive(ctx, j.host) })
	return c, nil
}

func libraryEntry() string {
	return "native/" + strings.NewReplacer("amd64", "x86_64", "arm64", "aarch64").Replace(runtime.GOARCH) + "/" + libraryName
}

// unpack makes the directory with the library, whose pages all workers then share.
func (c *cache) unpack(parent string) error {
	files := os.DirFS(c.jars[0]) // an IDE has the SDK as a directory
	if jar, err := zip.OpenReader(c.jars[0]); err == nil {
		defer jar.Close()
		files = jar
	}
	library, err := fs.ReadFile(files, libraryEntry())
	if err != nil {
		return err
	}
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	if c.dir, err = os.MkdirTemp(parent, ""); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.dir, libraryName), library, 0o600)
}

// command starts a worker on any JVM from 8 on: each skips the options that it does not know.
func (c *cache) command(options ...string) []string {
	return workerCommand(c.jvm, c.jars, append(slices.Clone(options), "-Dyr.library="+filepath.Join(c.dir, libraryName)))
}

func workerCommand(jvm string, jars, options []string) []string {
	command := []string{jvm, "-XX:+IgnoreUnrecognizedVMOptions", "-XX:+PerfDisableSharedMem", "--enable-native-access=ALL-UNNAMED"}
	for _, name := range opened {
		command = append(command, "--add-opens=java.base/java."+name+"=ALL-UNNAMED")
	}
	return slices.Concat(command, options, []string{"-cp", strings.Join(jars, ":"), mainClass})
}

// sharing are the options with which a JVM uses the archive, if there is one.
func (c *cache) sharing() []string {
	path := filepath.Join(c.dir, archiveName)
	if missing(path) {
		return nil
	}
	return []string{"-XX:SharedArchiveFile=" + path, "-Xlog:cds*=off"}
}

// archive has the JVM write the classes that workers load. A JVM before Java 13 writes none.
// Without an archive, workers only start more slowly.
func (c *cache) archive(ctx context.Context, host language.Host) {
	if !retry.Sleep(ctx, archiveDelay) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	draft := filepath.Join(c.dir, "draft.jsa") // half an archive would crash its readers
	command := append(c.command("-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:ArchiveClassesAtExit="+draft), "--train")
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env, cmd.Dir = language.FormatEnv(host.Env), c.dir
	if host.Run(ctx, cmd) == nil {
		_ = os.Rename(draft, filepath.Join(c.dir, archiveName))
	}
}
