package attach

import "golang.org/x/sys/unix"

// The ioctl requests that read and change the settings of a terminal.
const (
	GetTermios = unix.TCGETS
	SetTermios = unix.TCSETS
)
