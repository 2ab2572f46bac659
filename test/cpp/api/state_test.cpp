// Instances of classes without YR_STATE.
#include "functions.h"

template <bool kHasAdaptor>
struct Dial {
    static Dial *New() { return new Dial; }
    int Set(int next) { return std::exchange(value, next); }
    void Save() { YR::SaveState(); }
    void Load() { YR::LoadState(); }

    int value = 0;
};

template <>
struct msgpack::adaptor::pack<Dial<true>> {
    template <typename Stream>
    packer<Stream> &operator()(packer<Stream> &out, const Dial<true> &dial) const {
        return out.pack(dial.value);
    }
};

template <>
struct msgpack::adaptor::convert<Dial<true>> {
    const msgpack::object &operator()(const msgpack::object &in, Dial<true> &dial) const {
        in.convert(dial.value);
        return in;
    }
};

YR_INVOKE(Dial<false>::New, &Dial<false>::Set, &Dial<false>::Save)
YR_INVOKE(Dial<true>::New, &Dial<true>::Set, &Dial<true>::Save, &Dial<true>::Load)

TEST_F(Cluster, AClassWithoutStateIsAnInstanceThatCannotBeSaved) {
    const auto dial = YR::Instance(Dial<false>::New).Invoke();
    calls::Ask(dial, &Dial<false>::Set, 4);
    EXPECT_EQ(calls::Ask(dial, &Dial<false>::Set, 5), 4);
    EXPECT_YR_ERROR(YR::Wait(dial.Function(&Dial<false>::Save).Invoke()), 2002, "a public YR_STATE");
}

TEST_F(Cluster, AClassWithItsOwnAdaptorIsSaved) {
    const auto dial = YR::Instance(Dial<true>::New).Invoke();
    calls::Ask(dial, &Dial<true>::Set, 4);
    YR::Wait(dial.Function(&Dial<true>::Save).Invoke());
    calls::Ask(dial, &Dial<true>::Set, 5);
    YR::Wait(dial.Function(&Dial<true>::Load).Invoke());
    EXPECT_EQ(calls::Ask(dial, &Dial<true>::Set, 6), 4);
}
