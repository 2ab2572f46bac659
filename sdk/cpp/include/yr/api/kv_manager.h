// Keys and their values, shared by all programs of a tenant and outliving them. In local mode: a map of this process.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "yr/api/buffer.h"
#include "yr/api/constant.h"
#include "yr/api/kv_param.h"
#include "yr/api/serdes.h"

namespace YR {

/// Set and Get move bytes; Write and Read move values as MessagePack.
///
/// A key has 1 to 1024 letters, digits and ~.-/_!@#%^&*()+=:; and a value at least one byte (else code 1001).
/// Reads wait `timeout` seconds for keys that do not exist yet (0: not at all, -1: for ever), then throw code 4005.
/// For ever is 49 days. A worker that waits gives its CPU share to other calls meanwhile.
class KVManager {
public:
    static KVManager &Singleton();

    static void Set(const std::string &key, const char *value, ExistenceOpt existence = ExistenceOpt::NONE);
    static void Set(const std::string &key, const char *value, size_t len, ExistenceOpt existence = ExistenceOpt::NONE);
    static void Set(const std::string &key, const std::string &str, ExistenceOpt existence = ExistenceOpt::NONE);
    static void Set(const std::string &key, const char *value, SetParam setParam);
    static void Set(const std::string &key, const char *value, size_t len, SetParam setParam);
    static void Set(const std::string &key, const std::string &str, SetParam setParam);
    static void Set(const std::string &key, const char *value, SetParamV2 setParam);
    static void Set(const std::string &key, const char *value, size_t len, SetParamV2 setParam);
    static void Set(const std::string &key, const std::string &str, SetParamV2 setParam);
    /// As Set; in local mode as Write of a std::string.
    static void WriteRaw(const std::string &key, const char *value);
    static void WriteRaw(const std::string &key, const char *value, size_t len);

    template <typename T>
    static void Write(const std::string &key, const T &value, ExistenceOpt existence = ExistenceOpt::NONE) {
        auto packed = internal::Serialize(value);
        Set(key, packed.data(), packed.size(), existence);
    }

    template <typename T>
    static void Write(const std::string &key, const T &value, SetParam setParam) {
        auto packed = internal::Serialize(value);
        Set(key, packed.data(), packed.size(), std::move(setParam));
    }

    template <typename T>
    static void Write(const std::string &key, const T &value, SetParamV2 setParam) {
        auto packed = internal::Serialize(value);
        Set(key, packed.data(), packed.size(), std::move(setParam));
    }

    /// Sets up to 8 new keys; existence must be NX. If one fails, the others are deleted again before this throws.
    static void MSetTx(const std::vector<std::string> &keys, const std::vector<char *> &vals,
                       const std::vector<size_t> &lens, ExistenceOpt existence);
    static void MSetTx(const std::vector<std::string> &keys, const std::vector<char *> &vals,
                       const std::vector<size_t> &lens, const MSetParam &mSetParam);
    static void MSetTx(const std::vector<std::string> &keys, const std::vector<std::string> &vals,
                       ExistenceOpt existence);
    static void MSetTx(const std::vector<std::string> &keys, const std::vector<std::string> &vals,
                       const MSetParam &mSetParam);

    template <typename T>
    static void MWriteTx(const std::vector<std::string> &keys, const std::vector<T> &vals, ExistenceOpt existence) {
        MSetTx(keys, Pack(vals), existence);
    }

    template <typename T>
    static void MWriteTx(const std::vector<std::string> &keys, const std::vector<T> &vals, const MSetParam &mSetParam) {
        MSetTx(keys, Pack(vals), mSetParam);
    }

    static std::string Get(const std::string &key, int timeout = DEFAULT_GET_TIMEOUT_SEC);
    /// With allowPartial a missing key gives "", unless all are missing.
    static std::vector<std::string> Get(const std::vector<std::string> &keys, int timeout = DEFAULT_GET_TIMEOUT_SEC,
                                        bool allowPartial = false);
    /// Reads the value in place. The buffer shows the same bytes as long as it and the session live. Up to 4 KiB, here
    /// and in GetWithParam, it is a NUL-terminated copy.
    static std::shared_ptr<Buffer> ReadBuffer(const std::string &key, int timeout = DEFAULT_GET_TIMEOUT_SEC);
    /// The NUL-terminated value, valid until this thread's next ReadRaw.
    static const void *ReadRaw(const std::string &key, int timeout = DEFAULT_GET_TIMEOUT_SEC);
    /// A part of each value. A missing key gives nullptr, unless all are missing.
    static std::vector<std::shared_ptr<Buffer>> GetWithParam(const std::vector<std::string> &keys,
                                                             const GetParams &params,
                                                             int timeout = DEFAULT_GET_TIMEOUT_SEC);

    /// Throws code 4003 if the value is not a T.
    template <typename T>
    static std::shared_ptr<T> Read(const std::string &key, int timeout = DEFAULT_GET_TIMEOUT_SEC) {
        return std::make_shared<T>(internal::Deserialize<T>(ReadBuffer(key, timeout)));
    }

    /// With allowPartial a missing key gives nullptr, unless all are missing.
    template <typename T>
    static std::vector<std::shared_ptr<T>> Read(const std::vector<std::string> &keys,
                                                int timeout = DEFAULT_GET_TIMEOUT_SEC, bool allowPartial = false) {
        std::vector<std::shared_ptr<T>> values;
        for (const auto &buffer : ReadBuffers(keys, timeout, allowPartial)) {
            values.push_back(buffer ? std::make_shared<T>(internal::Deserialize<T>(buffer)) : nullptr);
        }
        return values;
    }

    /// Deleting a key that does not exist succeeds.
    static void Del(const std::string &key, const DelParam &delParam = {});
    /// Returns the keys that could not be deleted.
    static std::vector<std::string> Del(const std::vector<std::string> &keys, const DelParam &delParam = {});

    static std::vector<bool> Exist(const std::vector<std::string> &keys);

private:
    static std::vector<std::shared_ptr<Buffer>> ReadBuffers(const std::vector<std::string> &keys, int timeout,
                                                            bool allowPartial);

    template <typename T>
    static std::vector<std::string> Pack(const std::vector<T> &values) {
        std::vector<std::string> all;
        for (const T &value : values) {
            auto packed = internal::Serialize(value);
            all.emplace_back(packed.data(), packed.size());
        }
        return all;
    }
};

namespace internal {
/// Forgets the keys of local mode, and ends the reads that wait for one.
void ClearLocalKeys();
}  // namespace internal

}  // namespace YR
