// For LD_PRELOAD: flips a bit in the first $DAMAGED_READS large reads from sockets.
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>

extern "C" ssize_t recvmsg(int socket, msghdr *message, int flags) {
    static std::atomic<int> left{std::atoi(std::getenv("DAMAGED_READS"))};
    const ssize_t size = syscall(SYS_recvmsg, socket, message, flags);
    if (size > 10'000 && left-- > 0) *static_cast<char *>(message->msg_iov[0].iov_base) ^= 1;
    return size;
}
