// Boolean environment variables, without a node.
#include "core/boolean.h"

#include <fstream>
#include <sstream>

#include "core/tests/lab.h"

namespace yr::core::lab {
namespace {

TEST(BooleanVariables, TakeTheSharedWords) {
    std::ifstream file("testdata/values/booleans.txt");
    ASSERT_TRUE(file.is_open());
    for (std::string meaning, line; file >> meaning && std::getline(file, line);) {
        std::istringstream words(line);
        for (std::string word; words >> word;) {
            setenv("TEST_SWITCH", (" " + word + "\r").c_str(), 1);
            EXPECT_EQ(VariableIsOn("TEST_SWITCH"), meaning == "on") << word;
            EXPECT_EQ(VariableIsOn("TEST_SWITCH", true), meaning != "off") << word;
        }
    }
}

}  // namespace
}  // namespace yr::core::lab
