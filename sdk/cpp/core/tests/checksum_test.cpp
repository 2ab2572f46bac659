// The CRC, without a node.
#include "core/checksum.h"

#include "core/tests/lab.h"

namespace yr::core::lab {
namespace {

TEST(Checksums, AreThoseOfZlibForEveryLengthAndAlignment) {
    EXPECT_EQ(Checksum("123456789"), 0xcbf43926);
    const std::string pattern = Pattern(700);
    const Bytes all = pattern;
    uint32_t bytewise = 0;
    for (size_t size = 1; size <= all.size(); size++) {
        bytewise = Checksum(all.substr(size - 1, 1), bytewise);
        const size_t cut = size % 17;
        EXPECT_EQ(Checksum(all.substr(cut, size - cut), Checksum(all.substr(0, cut))), bytewise) << size;
    }
}

}  // namespace
}  // namespace yr::core::lab
