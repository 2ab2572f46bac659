package cpp

import (
	"os"
	"path/filepath"
	"strings"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// InstalledSDK returns the folder of the SDK that a node started by this process would use.
func InstalledSDK() (string, error) {
	folders := sdkFolders("", map[string]string{sdkVariable: os.Getenv(sdkVariable), "LD_LIBRARY_PATH": os.Getenv("LD_LIBRARY_PATH")})
	for _, folder := range folders {
		if _, err := os.Stat(filepath.Join(folder, "include/yr/yr.h")); err == nil {
			return filepath.Abs(folder)
		}
	}
	return "", yr.E("find the C++ SDK", yr.UserCodeLoad, "it is in none of %s; %s, or set %s to its folder",
		strings.Join(folders, ", "), language.InstallNativeSDKs, sdkVariable)
}
