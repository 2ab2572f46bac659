#include "template.h"

#include <execinfo.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <string>

#include "json.hpp"
#include "yr/core/types.h"

namespace {

using nlohmann::json;

void ReceiveExactly(int control, void *into, size_t size) {
    for (char *at = static_cast<char *>(into), *end = at + size; at < end;) {
        const ssize_t count = TEMP_FAILURE_RETRY(read(control, at, end - at));
        if (count <= 0) _exit(0);
        at += count;
    }
}

json Receive(int control) {
    uint32_t size = 0;
    ReceiveExactly(control, &size, sizeof size);
    std::string body(le32toh(size), '\0');
    ReceiveExactly(control, body.data(), body.size());
    return json::parse(body);
}

void Send(int control, const std::string &body) {
    const uint32_t size = htole32(static_cast<uint32_t>(body.size()));
    const std::string message = std::string(reinterpret_cast<const char *>(&size), sizeof size) + body;
    if (send(control, message.data(), message.size(), MSG_NOSIGNAL) != static_cast<ssize_t>(message.size())) _exit(0);
}

void SendPids(int control, const json &pids, int error) {
    Send(control, json{{"pids", pids}, {"error", error == 0 ? "" : std::strerror(error)}}.dump());
}

// Returns the worker's launch request in a worker, and null in the template. An intermediate process forks the workers
// and exits, so that the daemon adopts them and can reap them.
const json *ForkAll(int control, const json &orders) {
    json pids = json::array();
    const pid_t between = fork();
    if (between < 0) {
        SendPids(control, pids, errno);
        return nullptr;
    }
    if (between > 0) {
        int status = 0;
        if (TEMP_FAILURE_RETRY(waitpid(between, &status, 0)) < 0 || status != 0)
            throw std::runtime_error("the process that forks was killed");
        return nullptr;
    }
    int error = 0;
    for (const json &order : orders) {
        const pid_t pid = fork();
        if (pid == 0) return &order;
        if (pid < 0) {
            error = errno;
            break;
        }
        pids.push_back(pid);
    }
    SendPids(control, pids, error);
    _exit(0);
}

const char *Text(const json &value) { return value.get_ref<const std::string &>().c_str(); }

void Redirect(int stream, const char *path) {
    int file = open(path, O_WRONLY | O_APPEND | O_CREAT, 0644);
    if (file < 0) file = open("/dev/null", O_WRONLY);  // a full disk must not keep work from running
    dup2(file, stream);
    close(file);
}

// The kernel shows as the command line whatever is where the arguments were.
void SetTitle(const char *title, int argc, char **argv) {
    const size_t capacity = argv[argc - 1] + std::strlen(argv[argc - 1]) - argv[0];
    std::memset(argv[0], 0, capacity);
    std::memcpy(argv[0], title, std::min(capacity, std::strlen(title)));
    program_invocation_short_name = const_cast<char *>("cppruntime");
    prctl(PR_SET_NAME, program_invocation_short_name);
}

void Become(const json &order) {
    setsid();  // a group of its own: the daemon kills the worker with all its children
    Redirect(STDOUT_FILENO, Text(order.at("out")));
    Redirect(STDERR_FILENO, Text(order.at("err")));
    for (const auto &variable : order.at("env").items()) setenv(variable.key().c_str(), Text(variable.value()), 1);
    setenv("YR_AGENT_SOCKET", Text(order.at("socket")), 1);
    setenv("YR_WORKER_ID", Text(order.at("worker")), 1);
    setenv("YR_WORKER_TOKEN", Text(order.at("token")), 1);
    if (chdir(Text(order.at("dir"))) != 0 && chdir(Text(order.at("fallback_dir"))) != 0)
        std::perror("working directory");
}

// Initializes the state that every worker inherits.
void Prepare() {
    prctl(PR_SET_NAME, "yr-template");
    for (int number : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGCHLD, SIGUSR1, SIGUSR2}) std::signal(number, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    void *frame = nullptr;
    backtrace(&frame, 1);  // loads the unwinder
}

}  // namespace

void ServeForks(int control, int argc, char **argv) {
    Prepare();
    Send(control, json{{"version", yr_version()}}.dump());
    for (;;) {
        const json batch = Receive(control);
        Send(control, "");
        if (const json *order = ForkAll(control, batch.at("forks"))) {
            close(control);
            SetTitle(Text(order->at("title")), argc, argv);
            return Become(*order);
        }
        Send(control, "");
    }
}
