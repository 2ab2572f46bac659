#include "functions.h"

#include "forms.h"

namespace calls {

TEST_F(Cluster, EveryFormOfSourceWorks) { EXPECT_EQ(forms::CallAll(), (std::vector{0, 1, 2, 3, 4, 5, 6, 7, 8, 9})); }

TEST_F(Local, EveryFormOfSourceWorks) { EXPECT_EQ(forms::CallAll(), (std::vector{0, 1, 2, 3, 4, 5, 6, 7, 8, 9})); }

TEST_F(Cluster, CallsRunInAnotherProcess) {
    const auto ref = YR::Function(WorkerPid).Invoke();
    EXPECT_EQ(ref.ID().size(), 20u);
    std::string command;
    std::ifstream("/proc/" + std::to_string(*YR::Get(ref)) + "/cmdline") >> command;
    EXPECT_EQ(command, "cppruntime");
}

TEST_F(Cluster, ValuesOfEverySizeTravel) {
    for (size_t size : {0, 1, 5000, 101 << 10, 20 << 20}) {
        const std::string text(size, 'x');
        EXPECT_TRUE(Remote(Mirror, text) == text) << size;
        EXPECT_TRUE(Remote(Mirror, YR::Put(text, YR::CreateParam{})) == text) << size;
    }
    EXPECT_YR_ERROR(YR::Function(Mirror).Options({.bypassDatasystem = true}).Invoke(std::string(101 << 20, 'x')), 1001,
                    "");
}

TEST_F(Cluster, ReferencesArriveAsValues) {
    const auto three = YR::Function(Plus).Invoke(1, 2);
    const auto six = YR::Function(Plus).Invoke(three, three);
    EXPECT_EQ(Remote(Plus, six, three), 9);
    EXPECT_EQ(Remote(Plus, 1, six), 7);
}

TEST_F(Cluster, AFailedArgumentFailsAllThatDependOnIt) {
    const auto failed = YR::Function(Refuse).Invoke();
    const auto next = YR::Function(Plus).Invoke(YR::Put(1), failed);
    EXPECT_YR_ERROR(YR::Get(next), 4306, "dependency request failed, request id: " + failed.ID(), "internal code: 2002",
                    "not today");
    EXPECT_YR_ERROR(Remote(Plus, next, failed), 4306, "not today");
}

Refs Spread(int n) { return {YR::Function(Plus).Invoke(n, 1), YR::Put(n)}; }
int Forward(Refs refs, int depth) { return depth == 0 ? SumOfRefs(refs) : Remote(Forward, refs, depth - 1); }
std::string IdOfParameter(YR::ObjectRef<int> ref) { return ref.ID(); }
YR_INVOKE(Spread, Forward, IdOfParameter)

TEST_F(Cluster, ReferencesInsideValuesStayReferences) {
    const Refs refs = Remote(Spread, 10);
    EXPECT_EQ(Remote(Forward, refs, 40), 21);  // deeper than the node has room for workers that do not wait
    EXPECT_EQ(Remote(IdOfParameter, refs[0]), refs[0].ID());
    EXPECT_EQ(Remote(IdOfParameter, YR::Put(refs[1])), refs[1].ID());
}

int ThrowText() { throw "no class"; }
int Unregistered() { return 0; }
int CallBadly(int registered) { return Remote(registered ? ThrowText : Unregistered); }
YR_INVOKE(ThrowText, CallBadly)

TEST_F(Cluster, ExceptionsReachTheCallerAndNest) {
    const auto ref = YR::Function(Refuse).Invoke();
    EXPECT_YR_ERROR(YR::Get(ref), 2002, "exception happens when executing user's function: not today");
    EXPECT_YR_ERROR(YR::Wait(ref), 2002, "not today");
    EXPECT_YR_ERROR(Remote(CallBadly, 1), 2002, "user's function: ErrCode: 2002",
                    "unknown exception happens when executing user function");
    EXPECT_YR_ERROR(YR::Function(Unregistered).Invoke(), 1001, YR::FUNCTION_NOT_REGISTERED_ERROR_MSG);
    EXPECT_YR_ERROR(Remote(CallBadly, 0), 2002, "ErrCode: 1001", YR::FUNCTION_NOT_REGISTERED_ERROR_MSG);
}

TEST_F(Cluster, FunctionsAreCalledByName) {
    auto plus = YR::CppFunction<int>("Plus").SetUrn(Urn("cpp"));
    EXPECT_EQ(*YR::Get(plus.Invoke(1, 2)), 3);
    EXPECT_YR_ERROR(YR::Get(plus.Invoke(1, "two")), 2002, "ErrCode: 4003", "std::bad_cast",
                    "argument 2: expected int, got str");
    EXPECT_YR_ERROR(YR::Get(plus.Invoke(1)), 2002, "takes 2 arguments");
    EXPECT_YR_ERROR(YR::Get(YR::CppFunction<std::string>("Plus").Invoke(1, 2)), 4003, "std::bad_cast",
                    "expected std::string, got int");
    EXPECT_YR_ERROR(YR::Wait(YR::CppFunction<void>("Minus").Invoke()), 2002, "Minus is not found in FunctionHelper");
    EXPECT_YR_ERROR(plus.SetUrn("plain").Invoke(1, 2), 1001, "split num 1 is expected to be 7");
}

int PythonSuccessor(int x) { return *YR::Get(YR::PyFunction<int>("arithmetic", "successor").Invoke(YR::Put(x))); }
YR_INVOKE(PythonSuccessor)

TEST_F(Cluster, PythonIsCalled) {
    EXPECT_EQ(*YR::Get(YR::PyFunction<std::string>("arithmetic", "describe").SetUrn(Urn("py")).Invoke(-0.0)), "-0.0");
    auto scale = YR::Instance(YR::PyInstanceClass::FactoryCreate("arithmetic", "Scale")).SetUrn(Urn("py")).Invoke(3);
    EXPECT_EQ(*YR::Get(scale.PyFunction<int>("times").Invoke(YR::Put(4))), 12);
    Restart({.pythonFunctionUrn = Urn("py")});
    EXPECT_EQ(Remote(PythonSuccessor, 10), 11);
}

int FailUntil(std::string path, int attempt, std::string load) {
    if (const int now = Mark(path); now < attempt) throw std::runtime_error("attempt " + std::to_string(now));
    return static_cast<int>(load.size());
}
YR_INVOKE(FailUntil)

TEST_F(Cluster, FailedCallsAreRetriedWithTheirArguments) {
    YR::InvokeOptions options{.retryTimes = 2};
    int files = 0;
    const auto call = [&](int attempt) {
        const auto ref = YR::Function(FailUntil).Options(options).Invoke(Here(std::to_string(++files)), attempt,
                                                                         std::string(512 << 10, 'x'));
        return *YR::Get(ref);
    };
    EXPECT_EQ(call(3), 512 << 10);
    EXPECT_YR_ERROR(call(4), 2002, "attempt 3");
    options.retryChecker = [](const YR::Exception &e) noexcept { return e.Code() == 2002; };
    EXPECT_EQ(call(3), 512 << 10);
    EXPECT_YR_ERROR(call(4), 2002, "attempt 3");
    options.retryChecker = [](const YR::Exception &e) noexcept { return !std::strstr(e.what(), "attempt 1"); };
    EXPECT_YR_ERROR(call(3), 2002, "attempt 1");
}

TEST_F(Cluster, OneWorkerRunsCallsSideBySide) {
    Restart({.maxTaskInstanceNum = 1});
    Refs refs;
    for (int i = 0; i < 5; ++i)
        refs.push_back(YR::Function(Meet).Options(Extended(YR::CONCURRENCY_KEY, "5")).Invoke(Here("all"), 5));
    EXPECT_GT(*YR::Get(refs[0]), 0);
    EXPECT_EQ(SumOfRefs(refs), 5 * *YR::Get(refs[0]));
    EXPECT_EQ(*YR::Get(YR::Function(Plus).Options({600, 600}).Invoke(1, 1)), 2);  // the only worker makes way
}

int MarkFile(std::string path) { return Mark(path); }
YR_INVOKE(MarkFile)

TEST_F(Cluster, AHigherPriorityGetsRoomFirst) {
    YR::InvokeOptions options{.customResources = {{"ssd", 2}}};
    const auto holder = NewTally(0, options);
    holder.GetInstanceId();
    const auto low = YR::Function(MarkFile).Options(options).Invoke(Here("order"));
    options.priority = 5;
    const auto high = YR::Function(MarkFile).Options(options).Invoke(Here("order"));
    holder.Terminate();
    EXPECT_EQ(*YR::Get(high), 1);
    EXPECT_EQ(*YR::Get(low), 2);
}

int CancelInside(std::string path) {
    const auto ref = Gated(path);
    YR::Cancel(ref);
    return *YR::Get(ref);
}
YR_INVOKE(CancelInside)

TEST_F(Cluster, CallsAreCancelled) {
    const std::string cancelled = "ErrCode: 3003, ModuleCode: 20, ErrMsg: invalid get obj, the obj has been cancelled.";
    const auto running = Gated("gate");
    const auto waiting = YR::Function(Plus).Invoke(running, 1);
    YR::Cancel(waiting);
    EXPECT_YR_ERROR(YR::Get(waiting), 3003, cancelled);
    YR::Cancel(Refs{running}, false);
    EXPECT_YR_ERROR(YR::Get(running), 3003, cancelled);
    Mark(Here("gate"));
    EXPECT_YR_ERROR(Remote(CancelInside, Here("inner")), 2002, cancelled);

    const auto done = YR::Function(Plus).Invoke(1, 1);
    YR::Wait(done);
    YR::Cancel(done);
    EXPECT_EQ(*YR::Get(done), 2);
    EXPECT_YR_ERROR(YR::Cancel(Refs{}), 1001, "Cancel does not accept empty object list");
}

}  // namespace calls
