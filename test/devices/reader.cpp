// reader HOST PORT KEY SIZE: prints a device object in host memory as hexadecimal digits.
#include <datasystem/hetero_client.h>

#include <cstdio>

int main(int, char **argv) {
    datasystem::HeteroClient client({argv[1], std::stoi(argv[2])});
    std::vector<unsigned char> memory(std::stoi(argv[4]));
    const datasystem::Blob blob{memory.data(), memory.size()};
    std::vector<datasystem::DeviceBlobList> lists(1, {{blob}});
    std::vector<std::string> failed;
    if (!client.Init().IsOk() || !client.DevMGet({argv[3]}, lists, failed).IsOk()) return 1;
    for (unsigned char byte : memory) std::printf("%02x", byte);
}
