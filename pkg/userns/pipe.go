package userns

// A stream reaches an operation as a pipe, because a helper can inherit only files.

import (
	"cmp"
	"os"
)

// Piped connects two functions with a pipe, and returns the error of the first that fails.
func Piped(write, read func(*os.File) error) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	errs := make(chan error, 2)
	go func() {
		defer w.Close()
		errs <- write(w)
	}()
	errs <- read(r)
	_ = r.Close()
	return cmp.Or(<-errs, <-errs)
}
