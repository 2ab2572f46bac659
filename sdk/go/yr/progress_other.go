//go:build !linux

package yr

import (
	"errors"
	"os"
	"sync/atomic"
)

func newProgressPage() (*os.File, *atomic.Uint64, error) {
	return nil, nil, errors.New("workers run only on Linux")
}
