package java

import (
	"os"
	"path/filepath"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// InstalledSDK returns the folder of the jar that a node started by this process would use. The SDK and its pom are there too.
func InstalledSDK() (string, error) {
	binary, err := os.Executable()
	if err != nil {
		return "", err
	}
	jars, err := New(Options{Binary: binary}).workerJars(map[string]string{runtimeVariable: os.Getenv(runtimeVariable)}, nil)
	if err != nil || missing(jars[0]) {
		return "", yr.E("find the Java SDK", yr.UserCodeLoad, "there is no %s for %s; %s, or set %s to its path",
			runtimeJar, binary, language.InstallNativeSDKs, runtimeVariable)
	}
	return filepath.Abs(filepath.Dir(jars[0]))
}
