#include "core/code.h"

#include <algorithm>
#include <set>

#include "core/boolean.h"
#include "core/code_files.h"
#include "core/edition.h"
#include "core/fields.h"
#include "core/json.h"
#include "core/node.h"
#include "core/tls.h"
#include "yr/core/session.h"

namespace yr::core {
namespace {

constexpr int64_t kUploadTimeoutMs = 600'000;  // for one package
constexpr auto kUploadRetryTime = 10s;         // covers a restart of the daemon, or the election of a leader
constexpr auto kLeaderWaitTime = 300s;         // for the masters, if the program cannot run without its upload

struct UploadedPaths : Part {
    explicit UploadedPaths(Session &) {}
    std::string parts;                          // JSON objects, separated by commas
    std::set<std::string, std::less<>> uris;    // of all uploads in the program's own language
    std::set<std::string, std::less<>> warned;  // instances of another build
};

std::string JoinParts(const std::string &first, const std::string &second) {
    return first + (first.empty() || second.empty() ? "" : ",") + second;
}

// Whether a node's response says that the masters have not responded to it.
bool LacksLeader(int status, yr_code code) {
    return status == 504 || (status == 503 && (code == YR_LOST || code == YR_UNREACHABLE));
}

// Uploads a zip unless the tenant has it, and returns its URI.
std::string StorePackage(Session &session, const std::string &zip) {
    const std::string name = "code-" + Hex(Sha256(zip)).substr(0, 32) + ".zip";
    std::string path = "/api/packages/ds/" + name + "?tenant=";
    const std::string &bound = session.welcome().tenant;
    for (const char &c : bound.empty() ? session.config().tenant : bound) path += "%" + Hex({&c, 1});
    const bool is_required = edition::Has(session.config().edition, edition::kCodeFollows);
    const Time began = Clock::now();
    for (Backoff backoff(20ms, 500ms);; std::this_thread::sleep_until(backoff.Next())) {
        try {
            HttpResponse response = session.node().Http({"GET", path}, After(kRequestTimeoutMs));
            if (response.status == 404) response = session.node().Http({"PUT", path, "", zip}, After(kUploadTimeoutMs));
            if (response.status == 200) return "ds://" + name;
            const Error failure = ApiError(response.status, response.body);
            const bool awaits_leader = is_required && LacksLeader(response.status, failure.code);
            if (!awaits_leader || Clock::now() > began + kLeaderWaitTime) throw failure;
        } catch (const Error &e) {
            if (e.code != YR_LOST || Clock::now() > began + kUploadRetryTime) throw;
        }
    }
}

// Whether a part is a jar of the SDK that a worker on this machine can read in place.
bool IsInstalledSdk(const CodePart &part) {
    const bool has_its_name = part.name.rfind("yr-runtime-", 0) == 0 || part.name.rfind("yr-api-sdk-", 0) == 0;
    return has_its_name && part.files.at(part.name) == part.path;
}

// Uploads what `add` gives to a finder, and returns the parts.
std::string UploadParts(Session &session, const std::function<void(CodeFinder &)> &add) try {
    const bool node_ignores_uploads = session.welcome().edition.empty();
    if (node_ignores_uploads || !VariableIsOn("YR_UPLOAD_CODE", true)) return "";
    CodeFinder finder(session.config().language == "java", session.config().working_dir);
    add(finder);
    std::string parts;
    for (const CodePart &part : finder.Finish()) {
        if (session.node().temporary.running() && IsInstalledSdk(part)) continue;  // it would slow down every run
        const std::string uri = StorePackage(session, part.Pack());
        if (part.language == session.config().language) {
            Lock lock = session.Enter();
            session.Get<UploadedPaths>().uris.insert(uri);
        }
        parts = JoinParts(parts, JsonOfTexts({{"language", part.language},
                                              {"path", part.path},
                                              {"file", std::string(Utf8(part.file, "a file name in " + part.path))},
                                              {"name", std::string(Utf8(part.name, "a file name in " + part.path))},
                                              {"uri", uri}}));
    }
    return parts;
} catch (const Error &e) {
    const std::string failure = std::string("the program's code cannot be uploaded: ") + e.what() +
                                "; if every node has this build at the same paths, set YR_UPLOAD_CODE=0";
    if (edition::Has(session.config().edition, edition::kCodeFollows)) throw Error(e.code, failure);
    yr_edition_notice(&session, edition::kCodeFollows.name, failure.c_str());
    return "";
}

}  // namespace

void UploadCodePaths(Session &session) {
    if (session.config().role != Config::kDriver || session.config().code_paths.empty()) return;
    std::string parts = UploadParts(session, [&](CodeFinder &finder) {
        for (const std::string &path : session.config().code_paths) finder.AddCodePath(path);
    });
    Lock lock = session.Enter();
    session.Get<UploadedPaths>().parts = std::move(parts);
}

// It joins texts, because programs define a function for each call, and parsing would take longer than the call.
void AddUploads(Session &session, Options &options) {
    const std::string parts = JoinParts(session.Get<UploadedPaths>().parts, options.code);
    const Bytes own = options.runtime_env.empty() ? "{}" : Trim(options.runtime_env);
    if (parts.empty() || own.size() < 2 || own[0] != '{') return;  // the node refuses what is no object
    const std::string members(Trim(own.substr(1)));
    options.wire.Text(pb::Options::kRuntimeEnv, "{\"code\":[" + parts + (members == "}" ? "]" : "],") + members);
}

void WarnOfOtherBuild(Session &session, Bytes instance, Bytes language, const std::vector<Bytes> &build) {
    UploadedPaths &own = session.Get<UploadedPaths>();
    const auto is_own = [&](Bytes uri) { return own.uris.count(uri) != 0; };
    if (own.uris.empty() || language != session.config().language || std::all_of(build.begin(), build.end(), is_own))
        return;
    if (!own.warned.emplace(instance).second) return;
    std::fprintf(stderr,
                 "yr: instance %s runs another build than this program; to give it this one, create it with "
                 "the extension upgrade=true\n",
                 std::string(instance).c_str());
}

}  // namespace yr::core

yr_code yr_upload_class_path(yr_session *session, const yr_setting *entries, size_t count, yr_view *code) {
    using namespace yr::core;
    return Guard([&] {
        From(session).Enter();
        Required(code, "code");
        *code = CopiedView(UploadParts(From(session), [&](CodeFinder &finder) {
            for (size_t i = 0; i < count; i++) {
                const Setting entry(entries[i]);
                finder.AddClassPath(std::string(entry.name), std::string(entry.value));
            }
        }));
    });
}
