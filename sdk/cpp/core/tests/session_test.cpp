// Finding a node, and the faults that a session survives.
#include <netinet/in.h>
#include <poll.h>
#include <sys/wait.h>

#include <filesystem>
#include <fstream>

#include "core/connection.h"
#include "core/tests/lab.h"

namespace yr::core::lab {
namespace {

// Calls and puts of mixed sizes, each checked.
void Exercise(Driver &driver, int seed) {
    const yr_target echo = driver.Define("echo", {{"max_instances", "2"}});
    for (size_t size : {10, 5000, 100'000}) {
        const std::string bytes = Pattern(size, seed);
        const Id put = driver.Put(bytes);
        for (Id id : {driver.Call(echo, "", bytes), driver.Call(echo, "", "", {put}), put}) {
            const std::string got = driver.Take(id);
            EXPECT_TRUE(got == bytes) << size << ": " << got.substr(0, 300);
        }
    }
}

// Passes TCP on to a node, and cuts each connection after so many bytes, or damages the last of them.
class FlakyRelay {
public:
    FlakyRelay(const Cluster &cluster, size_t bytes, bool damages) : damages_(damages) {
        sockaddr_in at{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
        socklen_t size = sizeof at;
        EXPECT_EQ(bind(listener_.get(), reinterpret_cast<sockaddr *>(&at), size), 0);
        listen(listener_.get(), 8);
        getsockname(listener_.get(), reinterpret_cast<sockaddr *>(&at), &size);
        address = "http://127.0.0.1:" + std::to_string(ntohs(at.sin_port));
        thread_ = std::thread([this, bytes, port = cluster.address.substr(cluster.address.find(':') + 1)] {
            while (Fd client{accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC)}) {
                connections++;
                Guard([&] { Pass(client, *DialTcp({"127.0.0.1", port}, kNever), bytes); });
            }
        });
    }
    ~FlakyRelay() {
        shutdown(listener_.get(), SHUT_RDWR);
        thread_.join();
    }

    std::string address;
    std::atomic<int> connections{0};

private:
    void Pass(const Fd &client, Connection &node, size_t left) {
        pollfd ends[] = {{client.get(), POLLIN, 0}, {node.fd(), POLLIN, 0}};
        for (char chunk[50'000]; left && poll(ends, 2, -1) > 0;) {
            const bool back = ends[1].revents;
            const ssize_t n = read(ends[back].fd, chunk, std::min(left, sizeof chunk));
            if (damages_ && n > 0 && static_cast<size_t>(n) == left) {
                chunk[n - 1] ^= 1;
                left = SIZE_MAX;
            }
            if (n <= 0 || (back && send(client.get(), chunk, n, MSG_NOSIGNAL) != n)) return;
            if (!back) node.SendAll({chunk, static_cast<size_t>(n)}, kNever);
            left -= n;
        }
    }

    const bool damages_;
    Fd listener_{socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    std::thread thread_;
};

TEST(Sessions, FindTheCurrentClusterOrStartOne) {
    const Cluster &cluster = Cluster::Shared();
    const std::string info = cluster.directory + "/info" + Hex(RandomBytes(4)), command = Command();
    for (const char *name : {"YR_SERVER_ADDRESS", "YR_MASTER_INFO", "YR_AGENT_SOCKET"}) unsetenv(name);
    setenv("YR_MASTER_INFO_PATH", info.c_str(), true);
    setenv("PATH", (command.substr(0, command.rfind('/')) + ":" + Env("PATH")).c_str(), true);
    EXPECT_EQ(Guard([] { Driver(Settings{{"address", ""}, {"temporary", "false"}}); }), YR_UNREACHABLE);
    EXPECT_EQ(Guard([] { Driver(Settings{{"address", "127.0.0.1"}}); }), YR_INVALID);

    Driver alone(Settings{{"address", ""}, {"token", ""}});
    Exercise(alone, 0);
    EXPECT_EQ(access(yr_info(alone, "log_dir", 0), F_OK), 0);
    yr_close(alone);
    EXPECT_NE(access(yr_info(alone, "log_dir", 0), F_OK), 0);

    std::ofstream(info) << "local_ip:127.0.0.1,bus" << cluster.address.substr(cluster.address.find(':')) << ",\n";
    Driver driver(Settings{{"address", ""}});
    EXPECT_EQ(yr_info(driver, "address", 0), cluster.address);
    yr_view nodes{};
    EXPECT_OK(yr_nodes(driver, kTimeoutMs, &nodes));
    EXPECT_HAS(std::string(Of(nodes.whole)), "\"capacity\":{\"CPU\":4000");
    yr_view_release(&nodes);
}

TEST(Sessions, ServeSixtyFourThreads) {
    Driver driver;
    InThreads(64, [&](int seed) {
        for (int round = 0; round < 3; round++) Exercise(driver, seed);
    });
}

TEST(Sessions, ClosingWakesEverybodyAndKeepsNoDescriptor) {
    auto descriptors = [] { return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {}); };
    const auto before = descriptors();
    Driver driver;
    const Id never = driver.Call(driver.Create({{"group", "unstarted"}}).target, "echo");
    InThreads(8, [&](int i) {
        if (i > 5) yr_close(driver);
        EXPECT_EQ(driver.Get(never, YR_FOREVER), "9000: already finalized");
    });
    EXPECT_EQ(Guard([&] { driver.Put("x"); }), YR_CLOSED);
    EXPECT_EQ(descriptors(), before);
}

TEST(Sessions, AForkedChildLeavesThemAlone) {
    Driver driver;
    const Id id = driver.Put(Pattern(9000));
    yr_view view{};
    EXPECT_OK(yr_get(driver, &id, 0, &view));
    InThreads(3, [&](int i) {
        for (int round = 0; round < 5000 && i; round++) driver.Get(id, 0);
        if (i) return;
        const pid_t child = fork();
        if (child == 0) {
            yr_release(driver, &id, 1);
            yr_close(driver);
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)  // their allocators do not survive this fork
            yr_view_release(&view);
            Driver own;
            if (yr_check(driver) != YR_CLOSED || own.Take(own.Call(own.Define("echo"), "", "x")) != "x") _exit(1);
#endif
            _exit(0);
        }
        int status = -1;
        waitpid(child, &status, 0);
        EXPECT_EQ(status, 0);
    });
    yr_view_release(&view);
    EXPECT_EQ(driver.Take(driver.Call(driver.Define("echo"), "", "", {id})), Pattern(9000));
}

TEST(Sessions, OutliveTheDaemonUnderLoad) {
    Cluster cluster;
    Driver driver({}, cluster), remote({{"remote", "true"}}, cluster);
    const yr_target counter = driver.Create({{"group", "g"}}).target;
    EXPECT_OK(yr_group_start(driver, "g", nullptr, 0));
    const Id before = driver.Put(Pattern(2 << 20));
    std::atomic<int> counted{0};
    std::atomic<bool> enough{false};
    InThreads(5, [&](int i) {
        for (int crashes = 0; i == 0 && !enough; crashes++) {
            EXPECT_TRUE(Eventually([&, goal = counted + 1000] { return counted > goal || HasFailure(); }));
            if (!(enough = crashes == 2)) cluster.Signal(SIGKILL);
        }
        while (i == 1 && !enough) {
            std::vector<Id> ids(100);
            for (Id &id : ids) id = driver.Call(counter, "count");
            for (Id &id : ids) ASSERT_EQ(driver.Take(id), std::to_string(++counted));
        }
        for (int round = 0; !enough && !HasFailure(); round++) Exercise(i == 2 ? remote : driver, round * 10 + i);
    });
    EXPECT_TRUE(driver.Take(driver.Call(counter, "echo", "", {before})) == Pattern(2 << 20));
}

TEST(Sessions, KeepTimeoutsWhileTheDaemonHangsAndFailWhenItIsGone) {
    Cluster cluster;
    Driver driver({}, cluster);
    const yr_target echo = driver.Define("echo");
    cluster.Signal(SIGSTOP);
    std::vector<Id> ids(40);  // more than a socket holds
    for (Id &id : ids) id = driver.Call(echo, "", Pattern(60'000));
    const Id never = driver.Call(driver.Create({{"group", "unstarted"}}).target, "echo");
    EXPECT_HAS(driver.Get(never, 50), "4005");
    cluster.Signal(SIGCONT);
    for (Id &id : ids) EXPECT_TRUE(driver.Take(id) == Pattern(60'000));
    cluster.Stop();
    EXPECT_HAS(driver.Get(never), "3002");
}

TEST(Lines, LoseNothingWhenConnectionsBreakOrDamageBytes) {
    for (bool damages : {false, true}) {
        FlakyRelay relay(Cluster::Shared(), 700'001, damages);
        Driver driver(Settings{{"address", relay.address.c_str()}});
        InThreads(4, [&](int seed) { Exercise(driver, seed); });
        EXPECT_TRUE(driver.Take(driver.Call(driver.Define("echo"), "", Pattern(5 << 20))) == Pattern(5 << 20));
        EXPECT_GT(relay.connections, 10);
    }
}

TEST(Lines, CheckTokenAndCertificate) {
    Cluster cluster(true);
    const std::string https = "https://" + cluster.address, authority = cluster.directory + "/certs/n1/ca.crt";
    const yr_setting secure{"address", https.c_str()}, trusted{"tls.authorities", authority.c_str()};
    for (const Settings &fine : {Settings{}, Settings{secure}, Settings{secure, trusted}}) {
        Driver driver(fine, cluster);
        Exercise(driver, 0);
        EXPECT_TRUE(driver.Take(driver.Put(Pattern(5 << 20))) == Pattern(5 << 20));
        EXPECT_HAS(driver.Http("/yr/v1/nodes"), "capacity");
    }
    const std::pair<Settings, const char *> refused[] = {
        {{secure, {"token", "another"}}, "1014"},
        {{secure, {"token", ""}}, "not accepted"},
        {{secure, trusted, {"tls.server_name", "another"}}, "not accepted"},
        {{secure, {"tls.authorities", "/missing"}}, "/missing"},
        {{{"remote", "true"}}, "speaks TLS only"},
    };
    for (const auto &row : refused) {
        EXPECT_NE(Guard([&] { Driver(row.first, cluster); }), YR_OK);
        EXPECT_HAS(yr_error(), row.second);
    }
}

}  // namespace
}  // namespace yr::core::lab
