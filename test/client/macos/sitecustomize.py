"""With this folder on PYTHONPATH, Python on Linux has the restrictions of macOS that matter to the SDK."""

import errno
import importlib
import mmap
import multiprocessing
import os
import re
import resource
import select
import selectors
import signal
import socket
import sys
import time

LINUX_NAMES = {
    os: r"sched_(?!yield).*|memfd_create|MFD_.*|eventfd.*|EFD_.*|pidfd_open|P_PIDFD|pipe2|O_(PATH|TMPFILE|DIRECT)"
    r"|waitid|fdatasync|posix_fa.*|.*xattr|copy_file_range|splice|getrandom|[gs]etres[ug]id|unshare|setns",
    signal: r"SIGRTM..|SIGPWR|sigtimedwait|sigwaitinfo|pidfd_send_signal",
    socket: r"TCP_(KEEP.*|USER_TIMEOUT|QUICKACK|CORK|INFO)|MSG_(NOSIGNAL|CMSG_CLOEXEC|MORE)|SO_P(EER|ASS)CRED"
    r"|SOCK_(CLOEXEC|NONBLOCK)",
    select: r"epoll|EPOLL.*|POLLRDHUP",
    mmap: r"MAP_(POPULATE|STACK)|MADV_(.*HUGEPAGE|REMOVE|DO.*FORK|DO.*DUMP)",
    resource: r"prlimit|RUSAGE_THREAD",
    time: r"CLOCK_BOOTTIME|pthread_getcpuclockid",
}
# Linux's option for each TCP option of macOS, and the factor between their units.
TCP_OPTIONS = {
    0x01: (socket.TCP_NODELAY, 1),
    0x10: (socket.TCP_KEEPIDLE, 1),
    0x80: (socket.TCP_USER_TIMEOUT, 1000),
    0x101: (socket.TCP_KEEPINTVL, 1),
    0x102: (socket.TCP_KEEPCNT, 1),
}
SO_NOSIGPIPE = 0x1022


def setsockopt(sock, level, option, value):
    if level == socket.IPPROTO_TCP:
        option, factor = TCP_OPTIONS[option]
        value *= factor
    if (level, option) != (socket.SOL_SOCKET, SO_NOSIGPIPE):
        socket.SocketType.setsockopt(sock, level, option, value)


def send(sock, data, flags=0):
    return socket.SocketType.send(sock, data, flags & ~socket.MSG_DONTWAIT)


def hide_linux(event, arguments):
    """Hides Linux's special folders, and the Unix sockets of the test's node."""
    opens = event in ("open", "os.listdir", "os.scandir")
    if opens and re.match(r"/(proc|sys|dev/shm)\b", str(arguments[0])):
        raise FileNotFoundError(errno.ENOENT, "macOS has no such file", arguments[0])
    if event == "socket.connect" and arguments[0].family == socket.AF_UNIX:
        raise FileNotFoundError(errno.ENOENT, "a client has no node on its machine", arguments[1])


for module, pattern in LINUX_NAMES.items():
    for name in filter(re.compile(pattern).fullmatch, dir(module)):
        delattr(module, name)
        if name in getattr(module, "__all__", ()):
            module.__all__.remove(name)
if hasattr(os, "process_cpu_count"):  # it has chosen sched_getaffinity already
    os.process_cpu_count = os.cpu_count
selectors.DefaultSelector = selectors.PollSelector  # it has chosen epoll already
socket.socket.setsockopt, socket.socket.send = setsockopt, send
sys.addaudithook(hide_linux)
multiprocessing.set_start_method("spawn")

# Only the SDK sees the other platform. The standard library would look for modules that this Python lacks.
importlib.import_module("yr")
sys.platform = "darwin"
importlib.import_module("yr._core.system")
sys.platform = "linux"
