#include <random>

#include "functions.h"

namespace calls {

std::vector<float> Ones(int count) { return std::vector<float>(count, 1); }
bool AreOnes(int count, const std::vector<float> &numbers) {
    return std::count(numbers.begin(), numbers.end(), 1) == count;
}

YR_INVOKE(Ones, AreOnes)

template <typename N>
void ExpectNumbersToTravel(size_t count) {
    std::mt19937_64 random(count);
    std::vector<N> numbers(count);
    for (N &n : numbers) n = static_cast<N>(static_cast<int64_t>(random()) >> count++ % 64);
    numbers.front() = std::numeric_limits<N>::lowest();
    numbers.back() = std::numeric_limits<N>::max();
    EXPECT_TRUE(*YR::Get(YR::Put(numbers)) == numbers) << typeid(N).name();
    const auto reversed = YR::PyFunction<std::vector<N>>("arithmetic", "reverse").SetUrn(Urn("py")).Invoke(numbers);
    std::reverse(numbers.begin(), numbers.end());
    EXPECT_TRUE(*YR::Get(reversed) == numbers) << typeid(N).name();
}

TEST_F(Cluster, VectorsOfNumbersAreListsToOtherLanguages) {
    for (size_t count : {2, 8192, 70'001}) {
        ExpectNumbersToTravel<double>(count);
        ExpectNumbersToTravel<float>(count);
        ExpectNumbersToTravel<int16_t>(count);
        ExpectNumbersToTravel<int>(count);
        ExpectNumbersToTravel<uint64_t>(count);
    }
}

TEST_F(Cluster, LargeVectorsAreConvertedOrRefusedAsSmallOnesAre) {
    const auto ints = YR::Put(std::vector<int>(50'000, -3));
    EXPECT_TRUE(*YR::Get(YR::ObjectRef<std::vector<float>>(ints.ID())) == std::vector<float>(50'000, -3));
    EXPECT_YR_ERROR(YR::Get(YR::ObjectRef<std::vector<uint64_t>>(ints.ID())), 4003, "got list");
}

TEST_F(Cluster, ALargeVectorTakesLittleMoreMemoryThanItsSize) {
    const auto peakKiB = [] {
        std::ifstream status("/proc/self/status");
        for (std::string word; status >> word && word != "VmHWM:";) continue;
        return *std::istream_iterator<long>(status);
    };
    constexpr int kCount = (8 << 20) + 1;
    [[maybe_unused]] const long before = peakKiB();
    const auto ones = YR::Get(YR::Function(Ones).Invoke(kCount));
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
    EXPECT_LT(peakKiB() - before, 80 << 10);  // 32 MiB of its own, and 40 MiB of shared memory
#endif
    EXPECT_TRUE(Remote(AreOnes, kCount, *ones));
}

}  // namespace calls
