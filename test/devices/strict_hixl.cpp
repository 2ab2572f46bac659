// Stands in for libcann_hixl.so, on the strict driver's memory. It enforces the rules of HIXL's manual: every call
// needs the context of Initialize, memory is registered before a connection, and reads stay within registered memory.
#include <arpa/inet.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <mutex>
#include <string>
#include <thread>

#include "devices/cuda_calls.h"
#include "devices/hixl_calls.h"

using namespace yr::devices::cuda;
using namespace yr::devices::hixl;

extern "C" {
#define DECLARE(symbol, parameters) int symbol parameters;
YR_CUDA_CALLS(DECLARE)
int strict_count(const char *name);
}

namespace strict {

#define EXPORT(name, result, parameters, symbol) result name parameters asm(symbol);
YR_HIXL_CALLS(EXPORT)

constexpr uint32_t kFailed = 503900;

// What an engine tells a peer that connects.
struct Registered {
    Memory memory;
    IpcHandle handle;
    Pointer mapped;  // at the peer
};

struct State {
    int device = -1, listener = -1;
    std::thread acceptor;
    Stream stream;
    Registered own;
    std::mutex mutex;
    std::map<std::string, Registered> peers;
};

void Require(bool holds, const char *what) {
    if (holds) return;
    std::fprintf(stderr, "strict HIXL: %s\n", what);
    std::abort();
}

const std::string &Text(const String &text) { return *static_cast<std::string *>(text.text.get()); }

State &InContext(Engine *engine) {
    State &state = *static_cast<State *>(engine->implementation);
    int device;
    Require(!cuCtxGetDevice(&device) && device == state.device, "a call outside the context of Initialize");
    return state;
}

// Returns a socket that is bound or connected to an engine's address, or -1.
int Socket(const std::string &address, int (*attach)(int, const sockaddr *, socklen_t)) {
    const size_t colon = address.find(':');
    sockaddr_in parsed{AF_INET, htons(std::stoi(address.substr(colon + 1)))};
    Require(parsed.sin_port && inet_aton(address.substr(0, colon).c_str(), &parsed.sin_addr), "no address and port");
    const int made = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    return attach(made, reinterpret_cast<sockaddr *>(&parsed), sizeof parsed) ? -1 : made;
}

bool Within(const Memory &memory, uintptr_t address, size_t size) {
    return address >= memory.address && address + size <= memory.address + memory.size;
}

void construct_string(String *made, const char *text) { new (made) String{std::make_shared<std::string>(text)}; }
void construct(Engine *engine) { engine->implementation = new State(); }
void destroy(Engine *engine) { delete static_cast<State *>(engine->implementation); }  // aborts without Finalize

uint32_t initialize(Engine *engine, const String &address, const Options &options) {
    if (int fault = strict_count("Initialize")) return fault;
    State &state = *static_cast<State *>(engine->implementation);
    Require(!cuCtxGetDevice(&state.device), "Initialize without a device");
    Require(options.size() == 1 && Text(options.begin()->first) == kBufferPool, "unknown options");
    cuStreamCreate(&state.stream, kNonBlocking);
    state.listener = Socket(Text(address), bind);
    if (listen(state.listener, 16)) return kFailed;
    state.acceptor = std::thread([&state] {
        for (int peer; (peer = accept(state.listener, nullptr, nullptr)) >= 0; close(peer)) {
            send(peer, &state.own, sizeof state.own, MSG_NOSIGNAL);
        }
    });
    return 0;
}

void finalize(Engine *engine) {
    State &state = InContext(engine);
    shutdown(state.listener, SHUT_RDWR);
    state.acceptor.join();
}

uint32_t register_memory(Engine *engine, const Memory &memory, int type, void *&handle) {
    if (int fault = strict_count("RegisterMem")) return fault;
    State &state = InContext(engine);
    Require(type == kDeviceMemory && state.peers.empty(), "memory of the host, or registered after Connect");
    state.own.memory = memory;
    handle = &state.own;
    return cuIpcGetMemHandle(&state.own.handle, memory.address);
}

uint32_t connect(Engine *engine, const String &peer, int32_t) {
    if (int fault = strict_count("Connect")) return fault;
    State &state = InContext(engine);
    std::lock_guard lock(state.mutex);
    Registered theirs;
    const int connection = Socket(Text(peer), ::connect);
    const bool told = recv(connection, &theirs, sizeof theirs, MSG_WAITALL) == sizeof theirs;
    close(connection);
    if (!told || cuIpcOpenMemHandle_v2(&theirs.mapped, theirs.handle, 0)) return kFailed;
    return state.peers.emplace(Text(peer), theirs).second ? 0 : kAlreadyConnected;
}

uint32_t disconnect(Engine *engine, const String &peer, int32_t) {
    State &state = InContext(engine);
    std::lock_guard lock(state.mutex);
    Require(state.peers.count(Text(peer)), "Disconnect without a connection");
    return cuIpcCloseMemHandle(state.peers.extract(Text(peer)).mapped().mapped);
}

uint32_t transfer(Engine *engine, const String &peer, int operation, const Operations &operations, int32_t) {
    if (int fault = strict_count("TransferSync")) return fault;
    State &state = InContext(engine);
    std::lock_guard lock(state.mutex);
    Require(operation == kRead && state.peers.count(Text(peer)), "a write, or a read without a connection");
    const Registered &theirs = state.peers[Text(peer)];
    for (const auto &[local, remote, size] : operations) {
        Require(Within(state.own.memory, local, size) && Within(theirs.memory, remote, size), "unregistered memory");
        cuMemcpyDtoDAsync_v2(local, theirs.mapped + (remote - theirs.memory.address), size, state.stream);
    }
    return cuStreamSynchronize(state.stream);
}

}  // namespace strict
