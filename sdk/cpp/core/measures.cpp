// The metrics that user code reports. Only the latest state of a series is sent, so frequent updates are cheap.
#include "core/config.h"
#include "core/fields.h"
#include "core/session.h"
#include "yr/core/worker.h"

namespace yr::core {
namespace {

class Measures : public Part {
public:
    explicit Measures(Session &session) : session_(session) {}

    // Both are fields of a Measure: those that identify the series, and the others.
    void Set(const std::string &series, const std::string &state, bool over) {
        if (changed_.empty()) session_.TickAt(Clock::now() + 100ms);
        all_[series] = changed_[series] = state;
        if (over) all_.erase(series);
    }

    void Gather(Writer &out) override { Write(out, std::exchange(changed_, {})); }
    void Resume(Writer &out) override { Write(out, all_); }

private:
    using Table = std::map<std::string, std::string>;

    static void Write(Writer &out, const Table &table) {
        for (const auto &[series, state] : table) {
            out.Begin(kMeasure).Append(ProtoWriter().Item(pb::Measures::kMeasures, series + state).bytes()).End();
        }
    }

    Session &session_;
    Table all_, changed_;
};

}  // namespace
}  // namespace yr::core

yr_code yr_measure(yr_session *session, uint32_t kind, const char *name, const char *help, const char *unit,
                   const yr_setting *labels, size_t nlabels, double value) {
    using namespace yr::core;
    return Guard([&] {
        namespace F = pb::Measure;
        constexpr size_t kLargest = 1 << 20;
        if (!From(session).worker()) throw Error(YR_MISUSE, "only code in a worker reports measures");
        if (Of(name).empty() || (kind > YR_COUNTER && kind != YR_ALARM))
            throw Error(YR_INVALID, "a measure needs a name and a known kind");
        std::map<Bytes, Bytes> sorted;
        for (size_t i = 0; i < nlabels; i++) {
            const Setting label(labels[i]);
            sorted[label.name] = label.value;
        }
        ProtoWriter series, state;
        series.Text(F::kName, Utf8(name, "the name"));
        for (auto [key, text] : sorted) series.Entry(F::kLabels, key, text);
        state.Int(F::kKind, kind).Double(F::kValue, value);
        state.Text(F::kHelp, Utf8(Of(help), "the description")).Text(F::kUnit, Utf8(Of(unit), "the unit"));
        if (series.bytes().size() + state.bytes().size() > kLargest)
            throw Error(YR_INVALID, "a measure may have 1 MiB");
        Lock lock = From(session).Enter();
        From(session).Get<Measures>().Set(series.bytes(), state.bytes(), kind == YR_ALARM_OVER);
    });
}
