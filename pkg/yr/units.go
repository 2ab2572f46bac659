package yr

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// The amounts of resources, as people write them on the command line and in files.

// AnyGPU is the resource that the option gpu asks for.
const AnyGPU = "GPU/.+/count"

var sizePattern = regexp.MustCompile(`^(\d{1,9}(?:\.\d+)?)(?: ?([MGT])I?B?)?$`)

// ParseMiB reads a size such as 512, 512M, 1.5G or 8GiB. All units are powers of 1024, and the default is MiB.
func ParseMiB(text string) (n int64, ok bool) {
	parts := sizePattern.FindStringSubmatch(strings.ToUpper(text))
	if parts == nil {
		return 0, false
	}
	number, err := strconv.ParseFloat(parts[1], 64)
	n = int64(number * map[string]float64{"": 1, "M": 1, "G": 1 << 10, "T": 1 << 20}[parts[2]])
	return n, err == nil && n > 0
}

// CPUWarning returns a warning if an amount of millicores was probably meant as cores, and "" otherwise.
func CPUWarning(millicores float64) string {
	const mostCores = 32
	if millicores <= 0 || millicores > mostCores {
		return ""
	}
	return fmt.Sprintf("cpu is in millicores, so %g is a small part of one core; for %g cores write %g", millicores, millicores, 1000*millicores)
}
