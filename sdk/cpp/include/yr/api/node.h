// The machines of the cluster.
#pragma once

#include <string>
#include <unordered_map>
#include <vector>

namespace YR {

struct Node {
    std::string id;
    bool alive;
    std::unordered_map<std::string, float>
        resources;  // its capacity: "CPU" in millicores, "Memory" in MiB, custom ones
    std::unordered_map<std::string, std::vector<std::string>> labels;
};

/// Throws 4006 in local mode.
std::vector<Node> Nodes();

}  // namespace YR
