// Embedded workers and coordinators, and finding them. Needs `etcd` on the PATH.
#include <netinet/in.h>
#include <sys/prctl.h>

#include <csignal>
#include <filesystem>
#include <fstream>

#include "clients.h"
#include "datasystem/coordinator_server.h"
#include "datasystem/data_worker.h"
#include "datasystem/object/object_buffer.h"
#include "datasystem/perf_client.h"
#include "datasystem/router_client.h"

namespace datasystem {
namespace {

// Runs in a directory of its own, where servers put their files.
class Servers : public testing::Test {
protected:
    void SetUp() override {
        setenv("YR_BINARY", Command().c_str(), 1);
        std::filesystem::create_directory(directory_);
        std::filesystem::current_path(directory_);
    }

    void TearDown() override {
        KVClient::EmbeddedInstance().ShutDown();
        DataWorker::GetInstance()->Stop();
        if (etcd_ > 0 && kill(etcd_, SIGKILL) == 0) waitpid(etcd_, nullptr, 0);
        std::filesystem::current_path(before_);
        std::filesystem::remove_all(directory_);
    }

    // It stays bound without listening, so that only a server which asks for this very port gets it.
    std::string Reserve() {
        int fd = reserved_.emplace_back(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)).get(), on = 1;
        sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
        socklen_t size = sizeof address;
        EXPECT_EQ(bind(fd, reinterpret_cast<sockaddr *>(&address), size), 0);
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
        getsockname(fd, reinterpret_cast<sockaddr *>(&address), &size);
        return "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
    }

    void StartEtcd(const std::string &urls, const std::string &more) {
        std::string peer = "http://" + Reserve();
        std::string line = "exec etcd --listen-client-urls " + urls + " --advertise-client-urls " + urls +
                           " --listen-peer-urls " + peer + " --initial-advertise-peer-urls " + peer +
                           " --initial-cluster default=" + peer + " " + more + " 2>etcd.log";
        if ((etcd_ = fork()) != 0) return;
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        _exit(execl("/bin/sh", "sh", "-c", line.c_str(), nullptr));
    }

private:
    const std::filesystem::path before_ = std::filesystem::current_path();
    const std::string directory_ = "/tmp/yr-ds-" + yr::core::Hex(yr::core::RandomBytes(4));
    std::vector<yr::core::Fd> reserved_;
    pid_t etcd_ = 0;
};

TEST_F(Servers, AWorkerIsFoundThroughEtcd) {
    if (std::system("command -v etcd >/dev/null") != 0) GTEST_SKIP() << "there is no etcd on the PATH";
    std::string etcd = Reserve(), secure = Reserve(), worker = Reserve(), ip;
    ASSERT_EQ(std::system("(\"$YR_BINARY\" cert init && \"$YR_BINARY\" cert issue --host 127.0.0.1 n1) >/dev/null"), 0);
    StartEtcd("http://" + etcd + ",https://" + secure,
              "--cert-file certs/n1/module.crt --key-file certs/n1/module.key");
    setenv("TEST_HOST_ID", "here", 1);
    ServiceDiscoveryOptions options{.etcdAddress = Reserve() + "," + etcd, .clusterName = "c1"};
    auto discovery = std::make_shared<ServiceDiscovery>(options);
    ASSERT_TRUE(Eventually([&] { return discovery->Init().IsOk(); })) << ReadFile("etcd.log");
    int port;
    EXPECT_CODE(discovery->SelectWorker(ip, port), K_TRY_AGAIN);
    EXPECT_CODE(discovery->SelectSameNodeWorker(ip, port), K_INVALID);

    EmbeddedConfig config;
    config.Address(worker).EtcdAddress(etcd).SharedMemorySizeMb(64).SetArgs({{"cluster_name", "c1"},
                                                                             {"host_id_env_name", "TEST_HOST_ID"},
                                                                             {"system_access_key", "ak"},
                                                                             {"system_secret_key", "sk"}});
    ASSERT_DONE(KVClient::InitEmbedded(config));
    EXPECT_CODE(KVClient::InitEmbedded(config), K_DUPLICATED);
    testing::internal::CaptureStderr();
    EXPECT_DONE(KVClient::EmbeddedInstance().Set("found", "yes", {WriteMode::WRITE_THROUGH_L2_CACHE}));
    EXPECT_HAS(testing::internal::GetCapturedStderr(), "writeMode has no effect: the node keeps values in memory only");
    EXPECT_DONE(discovery->Init());
    EXPECT_EQ(discovery->GetHostId(), "here");
    Connected<ObjectClient> client(ConnectOptions{
        .connectTimeoutMs = kTimeoutMs, .accessKey = "ak", .secretKey = "sk", .serviceDiscovery = discovery});
    std::vector<ObjMetaInfo> infos;
    ASSERT_DONE(client.GetObjMetaInfo("", {"found", "lost", "found"}, infos));
    EXPECT_EQ(infos[0].objSize, 3u);
    EXPECT_EQ(infos[1].locations, Strings());

    Strings addresses, others;
    EXPECT_DONE(
        RouterClient("c1", secure, ReadFile("certs/n1/ca.crt")).GetWorkerAddrByWorkerId(infos[0].locations, addresses));
    EXPECT_EQ(addresses, Strings{worker});
    EXPECT_HAS(RouterClient("c1", secure, "certs/n1/ca.crt", "", "", "another.name").Init().GetMsg(), "certificate");

    setenv("TEST_HOST_ID", "elsewhere", 1);
    options.hostIdEnvName = "TEST_HOST_ID";
    ServiceDiscovery far(options);
    EXPECT_DONE(far.Init());
    EXPECT_CODE(far.SelectSameNodeWorker(ip, port), K_TRY_AGAIN);
    EXPECT_DONE(far.GetAllWorkers(addresses, others));
    EXPECT_EQ(others, Strings{worker});
}

TEST_F(Servers, AClientOutlivesItsWorker) {
    std::string coordinator = Reserve(), worker = Reserve();
    std::ofstream("coordinator.json") << "{\"coordinator_address\": {\"value\": \"" << coordinator << "\"}}";
    auto use = [&] {
        auto config =
            EmbeddedConfig().Address(worker).SharedMemorySizeMb(64).SetArg("coordinator_address", coordinator);
        ASSERT_DONE(DataWorker::GetInstance()->InitEmbeddedWorker(config));
        auto discovery = std::make_shared<CoordinatorServiceDiscovery>(CoordinatorServiceDiscoveryOptions{coordinator});
        Strings here, others;
        ASSERT_TRUE(
            Eventually([&] { return discovery->GetAllWorkers(here, others).IsOk() && here == Strings{worker}; }));
        std::atomic<bool> healthy{false};
        KVClient client({"127.0.0.1", std::stoi(worker.substr(10)), 1000, kTimeoutMs});
        ASSERT_TRUE(Eventually([&] { return client.Init().IsOk(); }));
        std::shared_ptr<Buffer> buffer;
        ASSERT_DONE(client.Create("old", 1, {}, buffer));
        EXPECT_DONE(client.SetWorkerHealthCallback([&](const Status &status) { healthy = status.IsOk(); }, 10));
        EXPECT_TRUE(Eventually([&] { return healthy.load(); }));
        EXPECT_DONE(DataWorker::GetInstance()->Stop());
        EXPECT_TRUE(Eventually([&] { return !healthy && buffer->Publish().GetCode() == K_BUFFER_DEPRECATED; }));
        ASSERT_DONE(DataWorker::GetInstance()->InitEmbeddedWorker(config));
        EXPECT_TRUE(Eventually([&] { return client.Set("again", "yes").IsOk(); }));
    };
    CoordinatorOptions options{"coordinator.json"};
    options.onStart = [&] {
        use();
        DataWorker::GetInstance()->Stop();
        return CoordinatorServer::GetInstance()->Stop();
    };
    EXPECT_DONE(CoordinatorServer::GetInstance()->InitAndRun(options));
}

TEST_F(Servers, WhatCannotStartOrBeReachedSaysSo) {
    std::string nobody = Reserve();
    EXPECT_CODE(KVClient({"127.0.0.1", std::stoi(nobody.substr(10)), 100}).Init(), K_RPC_UNAVAILABLE);
    EXPECT_CODE(ServiceDiscovery({nobody}).Init(), K_RPC_UNAVAILABLE);
    EXPECT_CODE(DataWorker::GetInstance()->InitAndRun({"missing.json"}), K_INVALID);
    EXPECT_HAS(KVClient::InitEmbedded(EmbeddedConfig().Address(nobody).SetArg("no_such_flag", "1")).GetMsg(),
               "ended with status");
    setenv("YR_BINARY", "./missing", 1);
    EXPECT_HAS(KVClient::InitEmbedded(EmbeddedConfig().Address(nobody)).GetMsg(), "YR_BINARY");
}

}  // namespace
}  // namespace datasystem
