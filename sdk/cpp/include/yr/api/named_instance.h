// Handles of instances. A handle owns nothing: its instance lives until it is terminated or its job ends.
#pragma once

#include <future>
#include <string>
#include <unordered_map>
#include <vector>

#include "yr/api/instance_function_handler.h"
#include "yr/api/macro.h"

namespace YR {

/// A handle as every language reads it, and its keys.
using FormattedMap = std::unordered_map<std::string, std::string>;

const std::string INSTANCE_KEY = "instanceKey";
const std::string INSTANCE_ID = "instanceID";
const std::string CLASS_NAME = "className";
const std::string FUNCTION_URN = "functionUrn";
const std::string NEED_ORDER = "needOrder";
const std::string GROUP_NAME = "groupName";
const std::string GROUP_INS_IDS = "groupInsIds";
const std::string INSTANCE_ROUTE = "instanceRoute";

namespace internal {

/// The part of a NamedInstance that does not depend on its class.
class Handle {
public:
    Handle() = default;
    explicit Handle(const std::string &instanceId) : key_(instanceId), id_(instanceId) {}

    /// Waits until the instance runs, or throws why it never will. The id of a named one is "<namespace>-<name>".
    const std::string GetInstanceId() const;
    /// The same without waiting.
    const std::string GetObjectId() const { return key_; }

    /// Ends the instance, or all of a range. Returns when the stop was requested, or with isSync when its process is
    /// gone.
    void Terminate() const { Terminate(false); }
    void Terminate(bool isSync) const;
    std::shared_future<void> AsyncTerminate(bool isSync) const;

    /// Waits until the instance runs.
    FormattedMap Export() const;
    void Import(const FormattedMap &fields);

    void SetClassName(const std::string &className) { class_ = className; }
    void SetFunctionUrn(const std::string &urn) { urn_ = urn; }
    void SetName(const std::string &) {}  // calls go by the id
    void SetNs(const std::string &) {}
    void SetNeedOrder(bool needOrder) { ordered_ = needOrder; }
    void SetGroupName(const std::string &groupName) { range_ = groupName; }
    void SetAlwaysLocalMode(bool isLocal) { local_ = isLocal; }

    // For the templates.
    static Handle Create(const FuncMeta &meta, const SharedOptions &options, const Arguments &args);
    static Handle CreateLocal(const FuncMeta &meta, const SharedOptions &options, LocalCall factory);
    static Handle Find(const std::string &name, const std::string &ns, int timeoutSec);
    /// As Export, but waits only if the ids are not known before.
    FormattedMap Pack() const;
    void Unpack(const msgpack::object &in);

protected:
    /// The id that calls go to. Throws 4008 for a range.
    const std::string &Callee() const;
    bool Local() const { return local_; }
    std::vector<Handle> Members(int timeoutSec) const;

private:
    std::string Await() const;
    std::vector<std::string> MemberIds(int timeoutSec) const;

    std::string key_;  // the ID that programs see
    std::string id_;   // the ID that the node uses
    std::string class_;
    std::string urn_;
    std::string language_ = "cpp";
    std::string range_;                 // name of the group, if it stands for a range
    std::vector<std::string> members_;  // of a range that another process made
    bool ordered_ = false;
    bool local_ = false;
    bool mayBeAlias_ = false;  // the name may have been taken, and then id_ means something in this process only
};

}  // namespace internal

/// May be copied, passed to and returned from calls, and listed in YR_STATE. See internal::Handle for more members.
template <typename InstanceType>
class NamedInstance : public internal::Handle {
public:
    NamedInstance() = default;
    NamedInstance(const std::string &instanceId) : Handle(instanceId) {}
    explicit NamedInstance(Handle handle) : Handle(std::move(handle)) {}

    template <typename F>
    InstanceFunctionHandler<F, InstanceType> Function(F memberFunc) const {
        return {memberFunc, Callee(), Local()};
    }

    /// A member by name: "&Counter::Add", or "Add".
    template <typename R>
    InstanceFunctionHandler<CppClassMethod<R>, InstanceType> CppFunction(const std::string &name) const {
        return {internal::Describe(internal::FUNC_LANG_CPP, "", name), Callee(), nullptr};
    }

    template <typename R>
    InstanceFunctionHandler<PyClassMethod<R>, InstanceType> PyFunction(const std::string &name) const {
        return {internal::Describe(internal::FUNC_LANG_PYTHON, "", name), Callee(), nullptr};
    }

    template <typename R>
    InstanceFunctionHandler<JavaClassMethod<R>, InstanceType> JavaFunction(const std::string &name) const {
        return {internal::Describe(internal::FUNC_LANG_JAVA, "", name), Callee(), nullptr};
    }

    template <typename R>
    InstanceFunctionHandler<internal::CrossLangFunction<R>, InstanceType> GoFunction(const std::string &name) const {
        return {internal::Describe(internal::FUNC_LANG_GO, "", name), Callee(), nullptr};
    }

    /// Waits for the instances of a range. Throws 4006 for another handle, 4005 after the timeout.
    std::vector<NamedInstance<InstanceType>> GetInstances(int timeoutSec = NO_TIMEOUT) const {
        const std::vector<Handle> members = Members(timeoutSec);
        return std::vector<NamedInstance<InstanceType>>(members.begin(), members.end());
    }
};

template <typename T>
using InstanceHandler = NamedInstance<T>;

/// Waits until an instance of this name runs. Throws 4005 after the timeout, and 1001 in that instance itself.
template <typename F>
NamedInstance<F> GetInstance(const std::string &name, const std::string &nameSpace = "", int timeoutSec = 60) {
    return NamedInstance<F>(internal::Handle::Find(name, nameSpace, timeoutSec));
}

}  // namespace YR

namespace msgpack {
MSGPACK_API_VERSION_NAMESPACE(MSGPACK_DEFAULT_API_NS) {
    namespace adaptor {

    template <typename T>
    struct pack<YR::NamedInstance<T>> {
        template <typename Stream>
        msgpack::packer<Stream> &operator()(msgpack::packer<Stream> &out, const YR::NamedInstance<T> &handle) const {
            return out.pack(handle.Pack());
        }
    };

    template <typename T>
    struct convert<YR::NamedInstance<T>> {
        const msgpack::object &operator()(const msgpack::object &in, YR::NamedInstance<T> &handle) const {
            handle.Unpack(in);
            return in;
        }
    };

    }  // namespace adaptor
}
}  // namespace msgpack
