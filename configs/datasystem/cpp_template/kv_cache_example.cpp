// Writes a value, reads it back, and removes it.
#include <cstdlib>
#include <iostream>
#include <string>

#include <datasystem/kv_client.h>

namespace {

// Ends the program with what went wrong.
void Check(const datasystem::Status &status, const char *what)
{
    if (status.IsError()) {
        std::cerr << what << ": " << status.ToString() << std::endl;
        std::exit(1);
    }
}

}  // namespace

int main(int argc, char *argv[])
{
    if (argc != 3) {
        std::cerr << "usage: " << argv[0] << " HOST PORT" << std::endl;
        return 2;
    }
    datasystem::ConnectOptions options;
    options.host = argv[1];
    options.port = std::atoi(argv[2]);

    datasystem::KVClient client(options);
    Check(client.Init(), "connect");
    Check(client.Set("greeting", "hello"), "set");
    std::string value;
    Check(client.Get("greeting", value), "get");
    std::cout << "greeting = " << value << std::endl;
    Check(client.Del("greeting"), "delete");
    return 0;
}
