// The cluster that a driver starts when the machine has none.
#include <dlfcn.h>
#include <fcntl.h>
#include <ftw.h>
#include <poll.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <climits>

#include "core/config.h"
#include "core/json.h"
#include "core/node.h"

namespace yr::core {
namespace {

constexpr auto kStartTimeout = 30s, kStopTimeout = 10s;

// On PATH, or where the package that has this library put it.
std::string FindCommand() {
    std::string directories = Env("PATH");
    Dl_info library;
    if (char file[PATH_MAX]; dladdr(&kStartTimeout, &library) && realpath(library.dli_fname, file)) {
        std::string here(file, std::strrchr(file, '/'));
        if (here.find("/lib/yr/cpp/") != here.npos) directories += ":" + here + "/../../../../bin";
        if (here.find("-packages/yr/cpp/") != here.npos) directories += ":" + here + "/../../../../../../bin";
    }
    for (Bytes rest = directories; !rest.empty();) {
        std::string path = std::string(Cut(rest, ':')) + "/yr";
        struct stat status;
        if (stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode) && access(path.c_str(), X_OK) == 0) return path;
    }
    throw Error(YR_UNREACHABLE,
                "there is no cluster on this machine, and no `yr` command on PATH to start one with; "
                "install yr, or name a cluster in YR_SERVER_ADDRESS");
}

// Starts the command in its own session, so that Ctrl-C reaches only the program.
pid_t Spawn(const std::string &command, const Fd &output, const Fd &errors) {
    const std::string owner = std::to_string(getpid());
    const char *arguments[] = {command.c_str(), "start",       "--master", "--block", "true", "--temporary",
                               "--owner-pid",   owner.c_str(), "-o",       "json",    nullptr};
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, output.get(), STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&files, errors.get(), STDERR_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    sigset_t none;
    sigemptyset(&none);
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    constexpr short kSetSid = 0x80;  // POSIX_SPAWN_SETSID, from glibc 2.26 on
    if (posix_spawnattr_setflags(&attributes, kSetSid | POSIX_SPAWN_SETSIGMASK) != 0) {
        posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK);
    }
    pid_t pid = 0;
    int error = posix_spawn(&pid, command.c_str(), &files, &attributes, const_cast<char **>(arguments), environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    if ((errno = error)) throw SystemError(YR_UNREACHABLE, "cannot run " + command);
    return pid;
}

}  // namespace

std::string TemporaryCluster::Start() {
    const std::string command = FindCommand();
    std::fputs("yr: there is no cluster on this machine, starting a temporary one that ends with this program\n",
               stderr);
    int ends[2];
    Fd errors = MemoryFile("yr-start");
    if (!errors || pipe2(ends, O_CLOEXEC) != 0) throw SystemError(YR_UNREACHABLE, "cannot run " + command);
    output_ = Fd(ends[0]);
    pid_ = Spawn(command, Fd(ends[1]), errors);

    const Time deadline = Clock::now() + kStartTimeout;
    std::string message;
    char chunk[4096];
    while (message.find('\n') == message.npos && AwaitReady(output_.get(), POLLIN, deadline)) {
        ssize_t n = read(output_.get(), chunk, sizeof chunk);
        if (n <= 0) break;
        message.append(chunk, n);
    }
    if (JsonText(message, "socket").empty()) {
        message.append(chunk, std::max<ssize_t>(0, pread(errors.get(), chunk, sizeof chunk, 0)));
        throw Error(YR_UNREACHABLE, "the temporary cluster did not start; `" + command + " start` said:\n" + message);
    }
    directory_ = JsonText(message, "deploy");
    return message;
}

void TemporaryCluster::Stop() noexcept {
    if (pid_ == 0) return;
    auto runs = [this] { return waitpid(pid_, nullptr, WNOHANG) == 0; };
    if (runs()) kill(pid_, SIGTERM);
    for (const Time deadline = Clock::now() + kStopTimeout; runs(); poll(nullptr, 0, 2)) {
        if (Clock::now() > deadline) kill(pid_, SIGKILL);
    }
    pid_ = 0;
    output_ = Fd();
    auto erase = [](const char *path, const struct stat *, int, FTW *) { return std::remove(path); };
    if (!directory_.empty()) nftw(directory_.c_str(), erase, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}

}  // namespace yr::core
