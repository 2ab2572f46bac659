package pyproject

// The project is not installed, so the upload has small programs in place of its console scripts.

import (
	"fmt"
	"regexp"
)

// scriptsDir is at the end of the PATH of an application's commands.
const scriptsDir = addedDir + "/bin"

var (
	scriptName = regexp.MustCompile(`^\w[\w.-]*$`)
	entryPoint = regexp.MustCompile(`^\s*([\w.]+)\s*:\s*([\w.]+)`)
)

const scriptText = `#!/usr/bin/env python3
import os, pkgutil, sys
root = os.path.abspath(__file__ + "/../../..")
sys.path[:1] = [os.path.join(root, path) for path in os.environ.get("YR_RELEASE_PATHS", "").split(":")] + [root]
if __name__ == "__main__":
    sys.exit(pkgutil.resolve_name("%s:%s")())
`

func (p *Project) addScripts(doc *document) {
	scripts, _ := doc.Tool.Poetry["scripts"].(map[string]any)
	if doc.Project != nil && doc.Project.Scripts != nil {
		scripts, _ = doc.Project.Scripts.(map[string]any)
	}
	for name, value := range scripts {
		text, _ := value.(string)
		if target := entryPoint.FindStringSubmatch(text); target != nil && scriptName.MatchString(name) {
			p.Tree.Generated[scriptsDir+"/"+name] = fmt.Sprintf(scriptText, target[1], target[2])
		}
	}
}
