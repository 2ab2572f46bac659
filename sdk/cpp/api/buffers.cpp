#include "api/cluster.h"
#include "api/errors.h"
#include "yr/api/mutable_buffer.h"
#include "yr/core/objects.h"

namespace YR {
namespace {

class WritableBuffer final : public MutableBuffer {
public:
    explicit WritableBuffer(uint64_t size) : runtime_(internal::GetRuntime()) {
        internal::Require(yr_buffer_create(runtime_->session(), YR_KIND_VIEW, size, &buffer_));
    }
    ~WritableBuffer() override { yr_buffer_release(&buffer_); }

    void *MutableData() override { return buffer_.data; }
    int64_t GetSize() override { return static_cast<int64_t>(buffer_.size); }

    ObjectRef<MutableBuffer> Publish() override {
        if (!published_) {
            yr_id id;
            internal::Require(yr_publish(&buffer_, nullptr, 0, &id));
            published_ = internal::Adopt(runtime_, id);
        }
        return ObjectRef<MutableBuffer>(published_);
    }

private:
    const std::shared_ptr<Runtime> runtime_;
    yr_buffer buffer_{};
    internal::Ref published_;
};

class PublishedBuffer final : public MutableBuffer {
public:
    PublishedBuffer(ObjectRef<MutableBuffer> ref, const Buffer &bytes) : ref_(std::move(ref)), bytes_(bytes) {}

    void *MutableData() override { return const_cast<void *>(bytes_.ImmutableData()); }
    int64_t GetSize() override { return static_cast<int64_t>(bytes_.GetSize()); }
    ObjectRef<MutableBuffer> Publish() override { return ref_; }

private:
    const ObjectRef<MutableBuffer> ref_;
    const Buffer bytes_;
};

}  // namespace

void *MutableBuffer::MutableData() { return nullptr; }

int64_t MutableBuffer::GetSize() { return 0; }

ObjectRef<MutableBuffer> MutableBuffer::Publish() {
    throw Exception(YR_MISUSE, "only a buffer from CreateBuffer can be published");
}

std::shared_ptr<MutableBuffer> CreateBuffer(uint64_t size) {
    if (internal::IsLocalMode()) throw Exception(YR_MISUSE, "local mode does not support CreateBuffer");
    return std::make_shared<WritableBuffer>(size);
}

std::vector<std::shared_ptr<MutableBuffer>> Get(const std::vector<ObjectRef<MutableBuffer>> &objs, int timeoutSec) {
    if (internal::IsLocalMode()) throw Exception(YR_MISUSE, "local mode does not support Get of a MutableBuffer");
    const auto views = internal::GetObjects(internal::Untyped(objs), timeoutSec, false, &internal::Decode<Buffer>);
    std::vector<std::shared_ptr<MutableBuffer>> buffers;
    for (size_t i = 0; i < objs.size(); ++i) {
        buffers.push_back(std::make_shared<PublishedBuffer>(objs[i], *static_cast<Buffer *>(views[i].get())));
    }
    return buffers;
}

std::string Serialize(ObjectRef<MutableBuffer> &obj) {
    const msgpack::sbuffer packed = internal::Serialize(std::vector<std::string>{obj.ID()});
    return {packed.data(), packed.size()};
}

ObjectRef<MutableBuffer> Deserialize(const void *value, int size) {
    return internal::Deserialize<ObjectRef<MutableBuffer>>(value, value && size > 0 ? size : 0);
}

}  // namespace YR
