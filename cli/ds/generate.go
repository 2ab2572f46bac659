package ds

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"yr/configs"
	"yr/pkg/config"
	"yr/pkg/yr"
)

// configFiles are the templates of configuration files.
var configFiles = []string{"worker_config.json", "coordinator_config.json", "cluster_config.json"}

// GenerateConfig writes the templates of all configuration files into a directory.
func GenerateConfig(dir string, log Log) error {
	dir, err := existing(dir)
	if err != nil {
		return err
	}
	for _, name := range configFiles {
		if err := unpack(name, filepath.Join(dir, name), 0o600); err != nil {
			return err
		}
	}
	log.Infof("Configuration files are in %s: %s", dir, strings.Join(configFiles, ", "))
	return nil
}

// GenerateChart writes a Helm chart that runs a worker on every node of a Kubernetes cluster.
func GenerateChart(dir string, log Log) error {
	return generateTree(dir, "helm_chart", "datasystem-helm-chart", log)
}

// GenerateProject writes a C++ project that uses the data system.
func GenerateProject(dir string, log Log) error {
	return generateTree(dir, "cpp_template", "cpp_template", log)
}

// GenerateEntry writes the script with which a container starts; mode is "daemonset"
// or "deployment".
func GenerateEntry(dir, mode string, log Log) error {
	dir, err := existing(dir)
	if err != nil {
		return err
	}
	to := filepath.Join(dir, "entrypoint.sh")
	if err := unpack("docker_entryfile/"+mode+"/entrypoint.sh", to, 0o500); err != nil {
		return err
	}
	log.Infof("The entry script is %s", to)
	return nil
}

func existing(dir string) (string, error) {
	dir, err := CheckPath(dir)
	if err != nil {
		return "", err
	}
	if st, err := os.Stat(dir); err != nil || !st.IsDir() {
		return "", yr.E("write files", yr.ParamInvalid, "%s is not a directory; make it first", dir)
	}
	return dir, nil
}

func generateTree(dir, from, name string, log Log) error {
	dir, err := existing(dir)
	if err != nil {
		return err
	}
	to := filepath.Join(dir, name)
	if _, err := os.Lstat(to); err == nil {
		return yr.E("write files", yr.ParamInvalid, "%s exists already; remove it, or choose another directory", to)
	}
	err = fs.WalkDir(configs.DataSystem, "datasystem/"+from, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		path = strings.TrimPrefix(path, "datasystem/")
		mode := fs.FileMode(0o600)
		if strings.HasSuffix(path, ".sh") {
			mode = 0o700
		}
		return unpack(path, filepath.Join(to, strings.TrimPrefix(path, from+"/")), mode)
	})
	if err == nil {
		log.Infof("Files are in %s", to)
	}
	return err
}

// unpack writes a file that the binary carries.
func unpack(name, to string, mode fs.FileMode) error {
	text, err := fs.ReadFile(configs.DataSystem, "datasystem/"+name)
	if err != nil {
		return yr.Wrap("write files", yr.ParamInvalid, err)
	}
	if strings.HasSuffix(name, "_config.json") {
		text = described(text)
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return yr.Wrap("write files", yr.DiskFailed, err)
	}
	_ = os.Remove(to) // one that may not be written to
	return yr.Wrap("write files", yr.DiskFailed, os.WriteFile(to, text, mode))
}

var templateLine = regexp.MustCompile(`"(\w+)": \{"value": (.*)\}`)

// described adds to each setting of a template what the table of settings says of it.
func described(template []byte) []byte {
	return templateLine.ReplaceAllFunc(template, func(line []byte) []byte {
		part := templateLine.FindSubmatch(line)
		entry, _ := config.Explain("ds_worker.args." + string(part[1]))
		quoted, _ := json.Marshal(entry.Description(true))
		return fmt.Appendf(nil, "%q: {\n    \"value\": %s,\n    \"description\": %s\n  }", part[1], part[2], quoted)
	})
}
