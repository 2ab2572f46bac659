#include "datasystem/object_client.h"

#include "datasystem/value.h"

namespace datasystem {

using namespace detail;

namespace {

constexpr size_t kMaxMetaInfos = 64;

yr_key_options ObjectOptions(const CreateParam &param) {
    yr_key_options options{};
    options.pram = param.consistencyType == ConsistencyType::PRAM;
    options.disk = param.cacheType == CacheType::DISK;
    return options;
}

// Counts references here, and tells the node of the first and the last.
Status Refer(Client &client, const Keys &keys, bool increase, const std::string &remoteClientId, Keys &failed) {
    std::vector<yr_bytes> names;
    LinkPtr link;
    DS_TRY(Names(keys, names));
    DS_TRY(client.Connect(link, remoteClientId));
    std::lock_guard lock(link->referring);
    std::vector<size_t> notified;
    names.clear();
    for (size_t i = 0; i < keys.size(); i++) {
        size_t &count = link->references[keys[i]];
        bool referred = count > 0;
        count = !remoteClientId.empty() ? increase : increase ? count + 1 : count - referred;
        if (referred == (count > 0)) continue;
        notified.push_back(i);
        names.push_back(Borrow(keys[i]));
    }
    std::vector<yr_code> answers(notified.size()), codes(keys.size());
    auto notify = increase ? yr_keys_refer : yr_keys_unrefer;
    yr_code code = notify(link->session, names.data(), names.size(), link->timeoutMs, answers.data());
    for (size_t k = 0; k < notified.size(); k++) {
        codes[notified[k]] = answers[k];
        if (answers[k] != YR_OK) link->references[keys[notified[k]]] = !increase;
    }
    for (const std::string &key : keys) {
        if (link->references[key] == 0) link->references.erase(key);
    }
    return Partly(code, codes, keys, failed);
}

}  // namespace

ObjectClient::ObjectClient(const ConnectOptions &connectOptions) : client_(std::make_shared<Client>(connectOptions)) {}

Status ObjectClient::Init() { return client_->Init(); }

Status ObjectClient::ShutDown() { return client_->ShutDown(); }

Status ObjectClient::HealthCheck() { return client_->HealthCheck(); }

Status ObjectClient::Create(const std::string &objectKey, uint64_t size, const CreateParam &param,
                            std::shared_ptr<Buffer> &buffer) {
    LinkPtr link;
    std::shared_ptr<Value> value;
    DS_TRY(client_->Connect(link));
    DS_TRY(Value::Create(link, objectKey, size, ObjectOptions(param), value));
    buffer = std::make_shared<Buffer>(value);
    return Status::OK();
}

Status ObjectClient::Put(const std::string &objectKey, const uint8_t *data, uint64_t size, const CreateParam &param,
                         const Nested &nestedObjectKeys) {
    LinkPtr link;
    DS_TRY(client_->Connect(link));
    DS_TRY(CheckKey(objectKey));
    DS_TRY(CheckValue(data, size));
    return Write(*link, {Borrow(objectKey), {data, size}, nullptr, nullptr, 0}, ObjectOptions(param), nestedObjectKeys);
}

Status ObjectClient::Get(const Keys &objectKeys, int32_t subTimeoutMs, std::vector<Optional<Buffer>> &buffers) {
    return Found().Into(*client_, objectKeys, subTimeoutMs, buffers);
}

Status ObjectClient::GetObjMetaInfo(const std::string &tenantId, const Keys &objectKeys,
                                    std::vector<ObjMetaInfo> &objMetas) {
    std::vector<yr_bytes> names;
    LinkPtr link;
    DS_TRY(Names(objectKeys, names, kMaxMetaInfos));
    DS_TRY(client_->Connect(link, {}, tenantId));
    objMetas.assign(names.size(), {});
    for (size_t i = 0; i < names.size(); i++) {
        yr_key_facts facts;
        yr_code code = yr_key_stat(link->session, names[i], link->timeoutMs, &facts);
        if (code == YR_NO_KEY) continue;
        DS_TRY(StatusOf(code));
        objMetas[i] = {facts.size, {facts.node}};
    }
    return Status::OK();
}

Status ObjectClient::GIncreaseRef(const Keys &objectKeys, Keys &failedObjectKeys, const std::string &remoteClientId) {
    return Refer(*client_, objectKeys, true, remoteClientId, failedObjectKeys);
}

Status ObjectClient::GDecreaseRef(const Keys &objectKeys, Keys &failedObjectKeys, const std::string &remoteClientId) {
    return Refer(*client_, objectKeys, false, remoteClientId, failedObjectKeys);
}

Status ObjectClient::ReleaseGRefs(const std::string &remoteClientId) {
    return remoteClientId.empty() ? Status(K_INVALID, "remoteClientId is empty") : client_->Disconnect(remoteClientId);
}

int ObjectClient::QueryGlobalRefNum(const std::string &objectKey) {
    LinkPtr link;
    if (!IsKey(objectKey) || client_->Connect(link).IsError()) return -1;
    yr_bytes name = Borrow(objectKey);
    uint64_t count;
    return yr_keys_references(link->session, &name, 1, link->timeoutMs, &count) == YR_OK ? static_cast<int>(count) : -1;
}

Status ObjectClient::GenerateKey(const std::string &prefix, std::string &key) {
    return detail::GenerateKey(prefix, key);
}

Status ObjectClient::GenerateObjectKey(const std::string &prefix, std::string &key) { return GenerateKey(prefix, key); }

Status ObjectClient::GetPrefix(const std::string &key, std::string &prefix) {
    DS_TRY(CheckKey(key));
    prefix = key;
    return Status::OK();
}

Status ObjectClient::UpdateToken(SensitiveValue token) { return client_->UpdateToken(std::move(token)); }

Status ObjectClient::UpdateAkSk(const std::string accessKey, SensitiveValue secretKey) {
    return client_->UpdateAkSk(accessKey, secretKey);
}

}  // namespace datasystem
