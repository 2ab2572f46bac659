// What the machine allows: an echo between two processes over a Unix socket, and memcpy.
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstring>

#include "measure.h"

using namespace bench;

int main() {
    int ends[2];
    char message[64] = {};
    Expect(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    const pid_t child = fork();
    Expect(child >= 0);
    close(ends[child == 0]);
    const int own = ends[child != 0];
    auto send = [&] { return write(own, message, sizeof message) == sizeof message; };
    auto receive = [&] { return read(own, message, sizeof message) == sizeof message; };
    if (child == 0) {
        while (receive() && send()) continue;
        return 0;
    }
    Report("echo", Median(0.5, [&] { Expect(send() && receive()); }), "us");
    close(own);
    waitpid(child, nullptr, 0);

    void *(*volatile copy)(void *, const void *, size_t) = std::memcpy;
    for (auto [name, size] : kSizes) {
        std::string from(size, 'x'), to(size, 'y');
        Report(std::string("memcpy, ") + name, MedianOfSize(size, [&] { copy(to.data(), from.data(), to.size()); }),
               "us");
    }
}
