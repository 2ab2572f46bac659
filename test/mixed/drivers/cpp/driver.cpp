// The C++ program of the mixed test, and the library of its workers. programs/native.py describes the commands.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <iterator>
#include <map>
#include <mutex>
#include <sstream>
#include <thread>

#include "datasystem/kv_client.h"
#include "yr/yr.h"

using std::string;
using Words = std::vector<string>;

constexpr int kTimeout = 120;  // seconds
constexpr int kStatusCodes = 420'000;

// RecordNode, Make and Check are the functions of programs/labels.py.
void RecordNode(string label) {
    const char *node = std::getenv("NODE_ID");
    if (!node) return;
    for (int i = 0; i < 2; i++) label.at(label.find('/')) = '-';
    const string path = std::getenv("TEST_USED_NODES") + ("/" + label.substr(0, label.find('/')));
    std::ofstream(path, std::ios::app) << node << "\n";
}

string Make(const string &label) {
    const size_t size = std::stoul(label.substr(label.rfind(':') + 1));
    string value;
    while (value.size() < size) {
        const string mark = label + "@" + std::to_string(value.size()) + " ";
        const size_t end = std::min(size, value.size() + 4096);
        while (value.size() < end) value += mark;
        value.resize(end);
    }
    return value;
}

string Check(const string &label, std::string_view value) {
    if (value == Make(label)) return label;
    const string text = label + " has " + std::to_string(value.size()) + " bytes: " + string(value.substr(0, 128));
    std::ofstream(std::getenv("TEST_WRONG_RESULTS"), std::ios::app) << "in C++: " << text << "\n";
    throw std::runtime_error("WRONG RESULT: " + text);
}

string Identify(std::string_view value) { return Check(string(value.substr(0, value.find('@'))), value); }

std::string_view View(const YR::Buffer &buffer) {
    return {static_cast<const char *>(buffer.ImmutableData()), buffer.GetSize()};
}

YR::Buffer BufferOf(const string &label) {
    auto value = std::make_shared<string>(Make(label));
    return {value->data(), value->size(), value};
}

YR::Buffer Derive(string label, string source, YR::Buffer value) {
    RecordNode(label);
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
    Check(source, View(value));
    return BufferOf(label);
}

string Respond(const Words &command);

string RespondInWorker(string step, Words command) {
    RecordNode(step);
    return Respond(command);
}

class Holder {
public:
    static Holder *Create(string step) {
        RecordNode(step);
        return new Holder;
    }

    string Add(string label, YR::Buffer value) {
        RecordNode(label);
        return history_ += Check(label, View(value)) + " ";
    }

    string Run(Words command) { return Respond(command); }

    YR_STATE(history_)

private:
    string history_;
};

YR_INVOKE(Derive, RespondInWorker, Holder::Create, &Holder::Add, &Holder::Run)

// Returns what the commands keep under a name. Each name belongs to one step, and so to one thread at a time.
template <typename T>
T &Named(const string &name) {
    static std::mutex mutex;
    static std::map<string, T> all;
    std::lock_guard lock(mutex);
    return all[name];
}

YR::InvokeOptions Preferring(const string &node, size_t retries = 0) {
    YR::InvokeOptions options{300, 128};
    options.retryTimes = retries;
    options.scheduleTimeoutMs = kTimeout * 1000;
    for (const string &name : {node, string(std::getenv("TEST_HOME_NODE"))}) {
        options.AddAffinity(YR::ResourcePreferredAffinity(YR::LabelInOperator("node", {name})));
    }
    return options;
}

string OnObject(const string &verb, const string &label, const Words &args) {
    using Ref = YR::ObjectRef<YR::Buffer>;
    Ref &ref = Named<Ref>(label);
    if (verb == "get") return Check(label, View(*YR::Get(ref, kTimeout)));
    if (verb == "put") ref = YR::Put(BufferOf(label));
    if (verb == "drop") ref = {};
    if (verb == "derive") {
        ref = YR::Function(Derive).Options(Preferring(args[0], 10)).Invoke(label, args[1], Named<Ref>(args[1]));
    }
    return "";
}

string OnInstance(const string &verb, const string &name, const Words &args) {
    using Answer = YR::ObjectRef<string>;
    auto &holder = Named<YR::NamedInstance<Holder>>(name);
    if (verb == "answer") return *YR::Get(Named<Answer>(args[0]), kTimeout);
    if (verb == "run") return *YR::Get(holder.Function(&Holder::Run).Invoke(args), kTimeout);
    if (verb == "create") holder = YR::Instance(Holder::Create).Options(Preferring(args[0])).Invoke(name);
    if (verb == "terminate") holder.Terminate();
    if (verb == "add") {
        Named<Answer>(args[0]) = holder.Function(&Holder::Add).Invoke(args[0], YR::Put(BufferOf(args[0])));
    }
    return "";
}

string OnKey(const string &verb, const string &key, const Words &args) {
    if (verb == "get") return Identify(YR::KV().Get(key, 0));
    if (verb == "set") YR::KV().Set(key, Make(args[0]));
    if (verb == "store") YR::KV().Set(key, Make(args[0]), YR::SetParam{YR::WriteMode::WRITE_THROUGH_L2_CACHE});
    if (verb == "delete") YR::KV().Del(key);
    return "";
}

string OnClient(const string &verb, const string &name, const Words &args) {
    auto &client = Named<std::unique_ptr<datasystem::KVClient>>("");
    datasystem::Status status;
    string value;
    if (verb == "open") {
        client = std::make_unique<datasystem::KVClient>(datasystem::ConnectOptions{name, 31501});
        status = client->Init();
    }
    if (verb == "get") status = client->Get(name, value);
    if (verb == "set") status = client->Set(name, Make(args[0]));
    if (verb == "delete") status = client->Del(name);
    if (verb == "close") client.reset();
    if (status.IsError()) throw YR::Exception(kStatusCodes + static_cast<int>(status.GetCode()), status.GetMsg());
    return verb == "get" ? Identify(value) : "";
}

string OnProducer(const string &verb, const string &stream, const Words &args) {
    auto &producer = Named<std::shared_ptr<YR::Producer>>(stream);
    if (verb == "open") {
        YR::ProducerConf config;
        config.pageSize = 128 << 10;
        config.maxStreamSize = 1 << 20;
        for (const string &option : args) config.extendConfig[option] = "true";
        producer = YR::CreateProducer(stream, config);
    }
    if (verb == "send") {
        string value = Make(args[0]);
        producer->Send({reinterpret_cast<uint8_t *>(value.data()), value.size()}, kTimeout * 1000);
    }
    if (verb == "flush") producer->Flush();
    if (verb == "close") producer->Close();
    if (verb == "delete") YR::DeleteStream(stream);
    return "";
}

string OnConsumer(const string &verb, const string &stream, const Words &args) {
    auto &consumer = Named<std::shared_ptr<YR::Consumer>>(stream);
    if (verb == "open") {
        YR::SubscriptionConfig config("reader", YR::STREAM);
        for (const string &option : args) config.extendConfig[option] = "true";
        consumer = YR::Subscribe(stream, config);
    }
    if (verb == "close") consumer->Close();
    std::vector<YR::Element> elements;
    if (verb == "receive") consumer->Receive(500, elements);
    string labels;
    for (const YR::Element &element : elements) {
        labels += Identify({reinterpret_cast<char *>(element.ptr), element.size}) + " ";
        consumer->Ack(element.id);
    }
    return labels;
}

string OnWorker(const string &node, const string &step, const Words &command) {
    return *YR::Get(YR::Function(RespondInWorker).Options(Preferring(node)).Invoke(step, command), kTimeout);
}

string OnSession(const string &verb, const string &, const Words &) {
    YR::Config config;
    config.loadPaths = {std::getenv("TEST_CPP_LIBRARY")};
    if (verb == "open") YR::Init(config);
    if (verb == "close") YR::Finalize();
    return "";
}

string Respond(const Words &command) {
    static const std::map<string, decltype(&OnKey)> subjects = {
        {"object", OnObject},     {"instance", OnInstance}, {"key", OnKey},       {"client", OnClient},
        {"producer", OnProducer}, {"consumer", OnConsumer}, {"worker", OnWorker}, {"session", OnSession}};
    try {
        return "ok " + subjects.at(command[0])(command[1], command[2], {command.begin() + 3, command.end()});
    } catch (const YR::Exception &e) {
        return std::to_string(e.Code()) + " " + e.what();
    } catch (const std::exception &e) {
        return string("0 ") + e.what();
    }
}

// Each argument has the paths of two pipes, which one thread serves.
int main(int argc, char **argv) {
    std::vector<std::thread> threads;
    for (const string &path : Words(argv + 1, argv + argc)) {
        threads.emplace_back([path] {
            std::ifstream commands(path.substr(0, path.find(',')));
            std::ofstream responses(path.substr(path.find(',') + 1));
            for (string line; std::getline(commands, line);) {
                std::istringstream words(line);
                string response = Respond(Words(std::istream_iterator<string>(words), {}));
                std::replace(response.begin(), response.end(), '\n', ' ');
                responses << response << std::endl;
            }
        });
    }
    for (std::thread &thread : threads) thread.join();
}
