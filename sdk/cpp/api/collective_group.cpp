// Operations with a root or little data use binomial trees. Large operations among all ranks use rings.
#include "collective_group.h"

#include <algorithm>
#include <cstring>

#include "collective_mesh.h"

namespace YR::Collective {
namespace {

constexpr int kLeastJoinMs = 30'000;    // members may still be starting, even if the group's timeout is short
constexpr size_t kRingFrom = 64 << 10;  // bytes from which the bandwidth of a ring beats the few steps of a tree

enum Operation : uint64_t { kAllReduce = 1, kReduce, kAllGather, kBarrier, kScatter, kBroadcast };

// Encodes the parameters that all ranks must agree on, so that the mesh detects a mismatch.
uint64_t TagOf(Operation operation, int count = 0, DataType dtype = INT, ReduceOp op = SUM) {
    return operation << 48 | uint64_t{dtype} << 40 | uint64_t{op} << 32 | count;
}

size_t Bytes(int count, DataType dtype) {
    Require(dtype < DataType::INVALID, "invalid dType: " + std::to_string(dtype));
    Require(count >= 0, "the count of a collective operation must not be negative");
    return static_cast<size_t>(count) * DATA_TYPE_SIZE_MAP.at(dtype);
}

Span Checked(const void *buffer, size_t size) {
    Require(buffer != nullptr || size == 0, "a buffer of a collective operation is null");
    return {static_cast<char *>(const_cast<void *>(buffer)), size};
}

void Copy(Span to, Span from) {
    if (from.size > 0 && to.data != from.data) {
        std::memmove(to.data, from.data, from.size);
    }
}

// Sums and products are computed as Wrapping, so that integers may overflow.
template <typename T, typename Wrapping = T>
void CombineAs(Span into, const char *other, ReduceOp op) {
    auto each = [&](auto combine) {
        auto *own = reinterpret_cast<T *>(into.data);
        std::transform(own, own + into.size / sizeof(T), reinterpret_cast<const T *>(other), own, combine);
    };
    switch (op) {
        case SUM:
            return each(std::plus<Wrapping>());
        case PRODUCT:
            return each(std::multiplies<Wrapping>());
        case MIN:
            return each([](T a, T b) { return std::min(a, b); });
        case MAX:
            return each([](T a, T b) { return std::max(a, b); });
    }
}

void Combine(Span into, const char *other, DataType dtype, ReduceOp op) {
    switch (dtype) {
        case INT:
            return CombineAs<int, unsigned>(into, other, op);
        case LONG:
            return CombineAs<long, unsigned long>(into, other, op);
        case FLOAT:
            return CombineAs<float>(into, other, op);
        default:
            return CombineAs<double>(into, other, op);
    }
}

void CheckOp(ReduceOp op) { Require(op <= MAX, "invalid op: " + std::to_string(op)); }

class MeshGroup final : public CollectiveGroup {
public:
    MeshGroup(const CollectiveGroupSpec &spec, int rank, const std::string &prefix)
        : CollectiveGroup(spec, rank, prefix), mesh_(groupName_, rank, worldSize_) {
        CheckRank(rank);
        auto turn = mesh_.Begin(TagOf(kBarrier), std::max(timeout_, kLeastJoinMs));
        mesh_.Connect(prefix);
        Synchronize();
    }

    void AllReduce(const void *sendbuf, void *recvbuf, int count, DataType dtype, const ReduceOp &op) override {
        CheckOp(op);
        Span all = Checked(recvbuf, Bytes(count, dtype));
        Copy(all, Checked(sendbuf, all.size));
        auto turn = mesh_.Begin(TagOf(kAllReduce, count, dtype, op), timeout_);
        if (all.size < kRingFrom) {
            ReduceUp(all, dtype, op, 0);
            return PassDown(all, 0);
        }
        size_t width = Bytes(1, dtype);
        std::vector<char> other(all.size / worldSize_ + width);
        for (int step = 1; step < worldSize_; step++) {  // ends with each rank's own share complete
            Span in = Share(all, width, Ahead(-step - 1));
            mesh_.Exchange(Ahead(1), Share(all, width, Ahead(-step)), Ahead(-1), {other.data(), in.size});
            Combine(in, other.data(), dtype, op);
        }
        PassAround(all, width);
    }

    void Reduce(const void *sendbuf, void *recvbuf, int count, DataType dtype, const ReduceOp &op,
                int dstRank) override {
        CheckOp(op);
        CheckRank(dstRank);
        Span own = Checked(sendbuf, Bytes(count, dtype));
        std::vector<char> partial(rank_ == dstRank ? 0 : own.size);
        Span result = Checked(rank_ == dstRank ? recvbuf : partial.data(), own.size);
        Copy(result, own);
        auto turn = mesh_.Begin(TagOf(kReduce, count, dtype, op), timeout_);
        ReduceUp(result, dtype, op, dstRank);
    }

    void AllGather(const void *sendbuf, void *recvbuf, int count, DataType dtype) override {
        Span own = Checked(sendbuf, Bytes(count, dtype)), all = Checked(recvbuf, own.size * worldSize_);
        Copy(Share(all, 1, rank_), own);
        auto turn = mesh_.Begin(TagOf(kAllGather, count, dtype), timeout_);
        PassAround(all, 1);
    }

    void Barrier() override {
        auto turn = mesh_.Begin(TagOf(kBarrier), timeout_);
        Synchronize();
    }

    void Scatter(const std::vector<void *> sendbuf, void *recvbuf, int count, DataType dtype, int srcRank) override {
        CheckRank(srcRank);
        Span own = Checked(recvbuf, Bytes(count, dtype));
        auto turn = mesh_.Begin(TagOf(kScatter, count, dtype), timeout_);
        if (rank_ != srcRank) {
            return mesh_.Receive(srcRank, own);
        }
        Require(sendbuf.size() >= static_cast<size_t>(worldSize_), "Scatter needs a buffer for each rank");
        std::vector<Span> pieces;
        for (int rank = 0; rank < worldSize_; rank++) {
            pieces.push_back(Checked(sendbuf[rank], own.size));
        }
        for (int step = 1; step < worldSize_; step++) {
            mesh_.Send(Ahead(step), pieces[Ahead(step)]);
        }
        Copy(own, pieces[rank_]);
    }

    void Broadcast(const void *sendbuf, void *recvbuf, int count, DataType dtype, int srcRank) override {
        CheckRank(srcRank);
        Span data = Checked(recvbuf, Bytes(count, dtype));
        if (rank_ == srcRank) {
            Copy(data, Checked(sendbuf, data.size));
        }
        auto turn = mesh_.Begin(TagOf(kBroadcast, count, dtype), timeout_);
        PassDown(data, srcRank);
    }

    void Recv(void *recvbuf, int count, DataType dtype, int srcRank, int tag) override {
        CheckPeer(srcRank);
        auto turn = mesh_.Begin(static_cast<uint32_t>(tag), timeout_);
        mesh_.Receive(srcRank, Checked(recvbuf, Bytes(count, dtype)));
    }

    void Send(const void *sendbuf, int count, DataType dtype, int dstRank, int tag) override {
        CheckPeer(dstRank);
        auto turn = mesh_.Begin(static_cast<uint32_t>(tag), timeout_);
        mesh_.Send(dstRank, Checked(sendbuf, Bytes(count, dtype)));
    }

private:
    void CheckRank(int rank) const {
        if (rank < 0 || rank >= worldSize_) {
            throw Exception::InvalidParamException("invalid rank " + std::to_string(rank) + ": collective group " +
                                                   groupName_ + " has 0 to " + std::to_string(worldSize_ - 1));
        }
    }

    void CheckPeer(int rank) const {
        CheckRank(rank);
        Require(rank != rank_, "a rank cannot send to itself or receive from itself");
    }

    int Ahead(int steps) const { return (rank_ + steps + worldSize_) % worldSize_; }

    // The part of a buffer that a rank is responsible for, in whole elements.
    Span Share(Span all, size_t width, int rank) const {
        auto edge = [&](int k) { return all.size / width * k / worldSize_ * width; };
        return {all.data + edge(rank), edge(rank + 1) - edge(rank)};
    }

    void Synchronize() {
        for (int step = 1; step < worldSize_; step *= 2) {
            mesh_.Exchange(Ahead(step), {}, Ahead(-step), {});
        }
    }

    void PassAround(Span all, size_t width) {
        for (int step = 1; step < worldSize_; step++) {
            mesh_.Exchange(Ahead(1), Share(all, width, Ahead(1 - step)), Ahead(-1), Share(all, width, Ahead(-step)));
        }
    }

    void ReduceUp(Span own, DataType dtype, ReduceOp op, int root) {
        std::vector<char> other;
        for (int step = 1, place = Ahead(-root); step < worldSize_; step *= 2) {
            if (place & step) {
                return mesh_.Send(Ahead(-step), own);
            }
            if (place + step < worldSize_) {
                other.resize(own.size);
                mesh_.Receive(Ahead(step), {other.data(), own.size});
                Combine(own, other.data(), dtype, op);
            }
        }
    }

    void PassDown(Span data, int root) {
        for (int step = 1, place = Ahead(-root); step < worldSize_; step *= 2) {
            if (place < step && place + step < worldSize_) {
                mesh_.Send(Ahead(step), data);
            } else if (place >= step && place < 2 * step) {
                mesh_.Receive(Ahead(-step), data);
            }
        }
    }

    Mesh mesh_;
};

}  // namespace

std::shared_ptr<CollectiveGroup> Join(const CollectiveGroupSpec &spec, int rank, const std::string &prefix) {
    return std::make_shared<MeshGroup>(spec, rank, prefix);
}

}  // namespace YR::Collective
