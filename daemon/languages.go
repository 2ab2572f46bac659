package daemon

import (
	"os"
	"path/filepath"

	"yr/agent/launch/cpp"
	"yr/agent/launch/golang"
	"yr/agent/launch/java"
	"yr/agent/launch/language"
	"yr/agent/launch/program"
	"yr/agent/launch/pyenv"
	"yr/agent/launch/python"
	"yr/agent/launch/sandbox"
	"yr/pkg/config"
	"yr/pkg/space"
)

// languages returns the languages whose workers this node can start. The first is the default.
func languages(s *config.Settings, pythonSDK, version string, disk *space.Disk) []language.Language {
	binary, _ := os.Executable() // without it, only PATH is searched
	return []language.Language{
		python.New(python.Options{
			SDKDir: pythonSDK, BinaryDir: filepath.Dir(binary),
			Packages: pyenv.Options{
				Dir: s.Packages.Dir, MaxBytes: s.Packages.MaxBytes, MaxIdle: s.Packages.MaxIdle, Space: disk.For(s.Packages.Dir),
				SDKVersion: version,
			},
		}),
		cpp.New(cpp.Options{}),
		java.New(java.Options{CacheDir: filepath.Join(s.DataDir, "java")}),
		sandbox.Sandbox{Binary: binary},
		program.New("program"),
		golang.New(),
	}
}
