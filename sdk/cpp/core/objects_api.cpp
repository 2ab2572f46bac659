// The functions of yr/core/objects.h.
#include "core/callbacks.h"
#include "yr/core/objects.h"

using namespace yr::core;

namespace {

// What yr_buffer::hold points to.
struct OpenBuffer {
    Session &session;  // kept by the space
    Space space;
    std::atomic<bool> published{false};
};

}  // namespace

yr_code yr_put(yr_session *handle, const yr_value *value, yr_id *id) {
    return Guard([&] {
        Session &session = From(handle);
        Envelope envelope(Required(value, "value"));
        Required(id, "id");
        Lock lock = session.Enter();
        session.objects().ResolveIds(lock, value->contains, value->ncontains);
        const Id made = session.NewId();
        session.objects().Put(lock, made, envelope, Of(value->contains, value->ncontains));
        session.Send(lock);
        *id = made;
    });
}

void yr_retain(yr_session *handle, const yr_id *ids, size_t count) {
    if (!handle) return;
    Session &session = From(handle);
    Lock lock = session.EnterAnyway();
    for (size_t i = 0; i < count && !session.ended(); i++) Guard([&] { session.objects().Retain(ids[i]); });
}

void yr_release(yr_session *handle, const yr_id *ids, size_t count) {
    if (!handle) return;
    Session &session = From(handle);
    Lock lock = session.EnterAnyway();
    for (size_t i = 0; i < count && !session.ended(); i++) Guard([&] { session.objects().Release(ids[i]); });
}

yr_code yr_get(yr_session *session, const yr_id *id, int64_t timeout_ms, yr_view *view) {
    return Guard([&] {
        TableLock lock(From(session));
        return From(session).objects().Get(lock, Required(id, "id"), timeout_ms, Required(view, "view"));
    });
}

yr_code yr_wait(yr_session *session, const yr_id *ids, size_t count, size_t least, uint32_t flags, int64_t timeout_ms,
                uint8_t *states) {
    return Guard([&] {
        TableLock lock(From(session));
        if (count == 0) return;
        From(session).objects().Wait(lock, &Required(ids, "ids"), count, least, flags, After(timeout_ms),
                                     &Required(states, "states"));
    });
}

yr_code yr_when_ready(yr_session *session, const yr_id *id, void (*ready)(void *), void *context) {
    return Guard([&] {
        Required(ready, "ready");
        TableLock lock(From(session));
        From(session).Get<Callbacks>().WhenReady(Required(id, "id"), [=] { ready(context); });
    });
}

yr_code yr_buffer_create(yr_session *session, uint32_t kind, size_t size, yr_buffer *buffer) {
    return Guard([&] {
        Required(buffer, "buffer");
        const yr_bytes body{nullptr, size};
        const yr_value value{kind, &body, 1, nullptr, 0, nullptr, 0};
        Envelope envelope(value);
        auto *draft = new OpenBuffer{From(session), From(session).memory().Reserve(envelope.size())};
        envelope.WriteHead(draft->space.data());
        *buffer = {draft->space.data() + envelope.body_offset(), size, draft};
    });
}

yr_code yr_publish(const yr_buffer *buffer, const yr_id *contains, size_t ncontains, yr_id *id) {
    return Guard([&] {
        OpenBuffer &draft = Required(static_cast<OpenBuffer *>(Required(buffer, "buffer").hold), "the buffer's hold");
        Required(id, "id");
        CheckIds(contains, ncontains);
        if (ncontains > kMaxReferences) throw Error(YR_INVALID, "a value may hold 65535 references");
        if (draft.published.exchange(true)) throw Error(YR_INVALID, "the buffer is published already; make a new one");
        Value value = Value::At(draft.space.Publish());
        value.contains = Of(contains, ncontains);
        Lock lock = draft.session.Enter();
        draft.session.objects().ResolveIds(lock, contains, ncontains);
        const Id made = draft.session.NewId();
        draft.session.objects().Publish(made, value);
        draft.session.Send(lock);
        *id = made;
    });
}

void yr_buffer_release(yr_buffer *buffer) {
    if (buffer) delete static_cast<OpenBuffer *>(std::exchange(*buffer, {}).hold);
}
