// All clients of the data system. Programs link with -ldatasystem.
#pragma once

#include <memory>

#include "datasystem/hetero_client.h"
#include "datasystem/kv_client.h"
#include "datasystem/object_client.h"
#include "datasystem/stream_client.h"

namespace datasystem {

/// Three clients with the same options.
class DsClient {
public:
    explicit DsClient(const ConnectOptions &connectOptions = {})
        : kv_(std::make_shared<KVClient>(connectOptions)),
          hetero_(std::make_shared<HeteroClient>(connectOptions)),
          object_(std::make_shared<ObjectClient>(connectOptions)) {}

    Status Init() {
        Status status = kv_->Init();
        if (status.IsOk()) {
            status = hetero_->Init();
        }
        return status.IsOk() ? object_->Init() : status;
    }

    Status ShutDown() {
        for (const Status &status : {object_->ShutDown(), hetero_->ShutDown(), kv_->ShutDown()}) {
            if (status.IsError()) {
                return status;
            }
        }
        return Status::OK();
    }

    std::shared_ptr<KVClient> KV() { return kv_; }
    std::shared_ptr<HeteroClient> Hetero() { return hetero_; }
    std::shared_ptr<ObjectClient> Object() { return object_; }

private:
    std::shared_ptr<KVClient> kv_;
    std::shared_ptr<HeteroClient> hetero_;
    std::shared_ptr<ObjectClient> object_;
};

}  // namespace datasystem
