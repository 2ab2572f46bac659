// The functions of yr/core/local.h. The one for editions is in edition.cpp.
#include "yr/core/local.h"

#include "core/blob.h"
#include "core/envelope.h"
#include "core/options.h"

using namespace yr::core;

yr_code yr_local_write(const yr_value *value, yr_view *view) {
    return Guard([&] {
        const Envelope envelope(Required(value, "value"));
        std::string whole(envelope.size(), '\0');
        envelope.WriteTo(whole.data());
        return yr_local_read({whole.data(), whole.size()}, view);
    });
}

yr_code yr_local_read(yr_bytes whole, yr_view *view) {
    return Guard([&] {
        Blob::Ptr copy = Blob::Copy(Of(whole));
        Required(view, "view") = OpenEnvelope(copy->bytes());
        view->hold = copy.release();
    });
}

yr_code yr_local_options(const yr_setting *options, size_t count, int instance, uint32_t *concurrency) {
    return Guard([&] {
        const Options parsed(instance ? Options::kInstance : Options::kFunction, options, count);
        Required(concurrency, "concurrency") = parsed.concurrency;
    });
}
