// Package java makes Java workers: JVMs that are started ahead, know no user code, and read
// their classes from a shared archive. Until the first one is asked for it does nothing.
package java

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

const (
	op        = "start java"
	mainClass = "org.yuanrong.runtime.server.RuntimeServer"
)

// Variables that users set, for a node, a job or a call.
const (
	javaVariable    = "YR_JAVA"         // the java command
	optionsVariable = "YR_JAVA_OPTIONS" // more options for it
	runtimeVariable = "YR_JAVA_RUNTIME" // the worker's jar
)

// Variables between this package and the SDK.
const (
	sdkVariable       = "YR_JAVA_SDK"        // the jars that the driver has its SDK from
	programVariable   = "YR_JAVA_PROGRAM"    // the class path of a driver that names no code path
	classPathVariable = "YR_JAVA_CLASS_PATH" // what the worker loads user code from
)

// Sizes of the heap, in MiB.
const (
	minHeap    = 32
	serialHeap = 2048 // below this the serial collector has short pauses, and needs the least memory
)

// Variables that the loader, the C library or the JVM read before the worker has its order.
var execPrefixes = []string{"LD_", "MALLOC_", "GLIBC_", "LC_", "LANG", "TZ", "JAVA_", "_JAVA_", "JDK_JAVA_"}

// Options are immutable after New.
type Options struct {
	CacheDir string // for the native library and the archives of classes
	Binary   string // the worker's jar is looked for near it; empty: this program
}

// Java is a language.Ahead.
type Java struct {
	opt  Options
	host language.Host

	mu     sync.Mutex
	caches map[string]*cache // by the paths of the JVM and the jars; nil before the first
}

// New returns Java as those options have it.
func New(opt Options) *Java {
	if opt.Binary == "" {
		opt.Binary, _ = os.Executable()
	}
	return &Java{opt: opt}
}

// Name implements language.Language.
func (j *Java) Name() string { return "java" }

// Open implements language.Language.
func (j *Java) Open(h language.Host) { j.host = h }

// Order implements language.Language.
func (j *Java) Order(spec *language.Spec, o *language.Order) error {
	if len(o.Paths) == 0 && spec.Env[programVariable] == "" {
		return yr.E(op, yr.FunctionNotFound, "invalid function: nothing says where its code is; "+
			"run the program with -Dyr.codePath=DIR, or give the URN of a registered function that has a codePath")
	}
	o.QuoteOutput = true // a JVM that crashes names its error file there
	return nil
}

// Program implements language.Ahead.
func (j *Java) Program(ctx context.Context, spec *language.Spec, o *language.Order) (p language.Program, err error) {
	env := language.Overlay(j.host.Env, spec.Env)
	jvm, err := findJVM(spec, env)
	if err != nil {
		return p, err
	}
	env[sdkVariable] = strings.Join(spec.Replacements.Apply(filepath.SplitList(env[sdkVariable])...), ":")
	user := userClassPath(spec, o.Paths)
	jars, err := j.workerJars(env, user)
	if err != nil {
		return p, err
	}
	c, err := j.cacheFor(ctx, jvm, jars)
	if err != nil {
		return p, err
	}
	o.Env[classPathVariable] = strings.Join(user, ":")

	crashes := filepath.Join(cmp.Or(o.OtherLogs, filepath.Dir(o.Out)), "exception")
	_ = os.MkdirAll(crashes, 0o700)
	options := append(heapOptions(spec.Need, env), "-XX:ErrorFile="+filepath.Join(crashes, "BackTrace_%p.log"))
	p.Command = c.command(slices.Concat(options, j.accountOptions(env), strings.Fields(env[optionsVariable]))...)
	p.Hints = c.sharing()
	p.Env = map[string]string{}
	for name, value := range spec.Env {
		if slices.ContainsFunc(execPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			p.Env[name] = value
		}
	}
	if env["LC_ALL"]+env["LC_CTYPE"]+env["LANG"] == "" {
		p.Env["LC_CTYPE"] = "C.UTF-8" // or the JVM takes names of files and variables for ASCII
	}
	return p, nil
}

// accountOptions leaves out the properties that the user's variables set, because the command line would override those.
func (j *Java) accountOptions(env map[string]string) []string {
	return slices.DeleteFunc(slices.Clone(j.host.JavaOptions), func(option string) bool {
		property, _, _ := strings.Cut(option, "=")
		return strings.Contains(env["JAVA_TOOL_OPTIONS"]+env["JDK_JAVA_OPTIONS"], property+"=")
	})
}

// heapOptions fit the heap into what the worker takes of the node.
func heapOptions(need yr.Resources, env map[string]string) []string {
	options := []string{fmt.Sprintf("-Xms%dm", minHeap)}
	heap := int(need[yr.Memory].Float())
	if heap > 0 {
		options = append(options, fmt.Sprintf("-Xmx%dm", max(heap, minHeap)))
	}
	said := env[optionsVariable] + env["JAVA_TOOL_OPTIONS"] + env["_JAVA_OPTIONS"] + env["JDK_JAVA_OPTIONS"]
	if heap < serialHeap && !strings.Contains(said, "GC") { // a JVM refuses two collectors
		options = append(options, "-XX:+UseSerialGC")
	}
	return options
}

// findJVM takes $YR_JAVA, else the first of: the command that is called like the function's
// runtime, the driver's, that of $JAVA_HOME, java.
func findJVM(spec *language.Spec, env map[string]string) (string, error) {
	names := []string{spec.Runtime, spec.Interpreter}
	if home := env["JAVA_HOME"]; home != "" {
		names = append(names, filepath.Join(home, "bin/java"))
	}
	names = append(names, "java")
	if chosen := env[javaVariable]; chosen != "" {
		names = []string{chosen}
	}
	for _, name := range names {
		for _, dir := range append([]string{""}, filepath.SplitList(env["PATH"])...) {
			if path := filepath.Join(dir, name); filepath.IsAbs(path) {
				if _, err := exec.LookPath(path); err == nil {
					return path, nil
				}
			}
		}
	}
	return "", yr.E(op, yr.UserCodeLoad, "there is no %s on this node; install Java 8 or newer, or set %s to its java command",
		names[len(names)-1], javaVariable)
}
