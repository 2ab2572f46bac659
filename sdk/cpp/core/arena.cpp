#include "core/arena.h"

#include <algorithm>

namespace yr::core {

size_t Arena::SizeClass(size_t size) {
    size_t step = size < 1024 ? 64 : size_t{1} << (60 - __builtin_clzll(size));
    return std::max(step, (size + step - 1) & ~(step - 1));
}

size_t Arena::NextSlabSize(size_t size) const {
    constexpr size_t kDoublings = 6;  // up to 64 MiB
    size_t usable = std::count_if(shared_.begin(), shared_.end(), [](const Slab *slab) { return !slab->shrunk; });
    return size >= kLarge ? SizeClass(size) : kLarge << std::min(usable, kDoublings);
}

void Arena::Add(const Place &whole, std::shared_ptr<Mapping> mapping, size_t size) {
    Slab &slab = slabs_[SegmentOf(whole)];
    slab.place = whole;
    slab.mapping = std::move(mapping);
    slab.single = size >= kLarge;
    slab.empty_since = Clock::now();
    if (slab.single) {
        spare_.emplace(size, &slab);
    } else {
        shared_.push_back(&slab);
    }
}

Arena::Block Arena::Take(size_t size) {
    if (size >= kLarge) {
        auto fit = spare_.lower_bound(size);
        if (fit == spare_.end() || fit->first / 2 > size) return {};
        return TakeFrom(*spare_.extract(fit).mapped(), size);
    }
    for (Slab *slab : shared_) {
        if (slab->shrunk) continue;
        if (Block block = TakeFrom(*slab, size); block.slab) return block;
    }
    return {};
}

Arena::Block Arena::TakeFrom(Slab &slab, size_t size) {
    size_t space = slab.single ? size : SizeClass(size);
    Block block{&slab, {slab.place.segment, slab.place.generation, slab.top, size}, false};
    if (auto list = slab.free.find(space); list != slab.free.end() && !list->second.empty()) {
        block.place.offset = list->second.back();
        list->second.pop_back();
    } else if (space <= slab.place.length - slab.top) {
        slab.top += space;
        block.cold = slab.top > slab.touched;
        slab.touched = std::max(slab.touched, slab.top);
    } else {
        return {};
    }
    slab.live[block.place.offset] = {space, kWriter};
    return block;
}

void Arena::Share(const Place &place) { slabs_.at(SegmentOf(place)).live.at(place.offset).holders |= kNode; }

bool Arena::Drop(const Place &place, Holder holder) {
    auto found = slabs_.find(SegmentOf(place));
    if (found == slabs_.end()) return false;
    Slab &slab = found->second;
    auto blob = slab.live.find(place.offset);
    if (blob == slab.live.end() || (blob->second.holders &= ~holder)) return false;
    size_t space = blob->second.space;
    slab.live.erase(blob);
    if (!slab.live.empty()) {
        slab.free[space].push_back(place.offset);
        return false;
    }
    slab.free.clear();
    slab.top = 0;
    slab.empty_since = Clock::now();
    if (slab.single) spare_.emplace(slab.place.length, &slab);
    return true;
}

std::vector<Place> Arena::RemoveEmpty(Time since) {
    std::vector<Place> removed;
    auto goes = [&](const Slab *slab) {
        if (!slab->live.empty() || slab->empty_since > since) return false;
        removed.push_back(slab->place);
        return true;
    };
    shared_.erase(std::remove_if(shared_.begin(), shared_.end(), goes), shared_.end());
    for (auto it = spare_.begin(); it != spare_.end();) it = goes(it->second) ? spare_.erase(it) : std::next(it);
    for (const Place &place : removed) slabs_.erase(SegmentOf(place));
    return removed;
}

std::vector<std::vector<Place>> Arena::Shrink(size_t page) {
    std::vector<std::vector<Place>> shrunk;
    for (Slab *slab : shared_) {
        if (slab->live.empty()) continue;
        std::vector<std::pair<size_t, size_t>> blobs{{slab->place.length, 0}};
        for (const auto &[offset, taken] : slab->live) blobs.emplace_back(offset, taken.space);
        std::sort(blobs.begin(), blobs.end());
        std::vector<Place> gaps;
        size_t start = 0, unused = 0;
        for (auto [offset, space] : blobs) {
            if (size_t end = offset / page * page; end > start) {
                gaps.push_back({slab->place.segment, slab->place.generation, start, end - start});
                unused += end - start;
            }
            start = (offset + space + page - 1) / page * page;
        }
        if (2 * unused < slab->place.length) continue;
        slab->shrunk = true;
        shrunk.push_back(std::move(gaps));
    }
    return shrunk;
}

const Arena::Slab *Arena::Find(const Place &place) const {
    auto found = slabs_.find(SegmentOf(place));
    return found == slabs_.end() ? nullptr : &found->second;
}

}  // namespace yr::core
