#include "values.h"

#include <cstdlib>

#include "yr/core/objects.h"
#include "yr/core/plain.h"

namespace yr::jni {
namespace {

// Below this a copy is cheaper than a view that the collector has to find.
constexpr size_t kLeastShared = 1 << 20;

// The layout of JavaForm.java.
constexpr jbyte kJavaFormMagic = static_cast<jbyte>(0xc1);
constexpr size_t kJavaFormHead = 2;

// Shorter MessagePack is not examined for an array of numbers.
constexpr size_t kLeastNumbers = 4096;

struct EncoderFields {
    jfieldID data, direct, offset, size, raw, ids, byValue, javaForm, standIn, numbers;
};

struct DecoderFields {
    jfieldID data, size, raw, wantsBytes, wantsView, view, hold, javaForm, wantsNumbers, numbers;
};

const EncoderFields &FieldsOfEncoder(JNIEnv *env, jobject encoder) {
    auto field = [&](const char *name, const char *type) {
        return Made(env->GetFieldID(env->GetObjectClass(encoder), name, type));
    };
    static const EncoderFields fields{field("data", "[B"),    field("direct", "Ljava/nio/ByteBuffer;"),
                                      field("offset", "I"),   field("size", "I"),
                                      field("raw", "Z"),      field("ids", "[B"),
                                      field("byValue", "I"),  field("javaForm", "[B"),
                                      field("standIn", "[B"), field("numbers", "Ljava/lang/Object;")};
    return fields;
}

const DecoderFields &FieldsOfDecoder(JNIEnv *env, jobject decoder) {
    auto field = [&](const char *name, const char *type) {
        return Made(env->GetFieldID(env->GetObjectClass(decoder), name, type));
    };
    static const DecoderFields fields{field("data", "[B"),        field("size", "I"),
                                      field("raw", "Z"),          field("wantsBytes", "Z"),
                                      field("wantsView", "Z"),    field("view", "Ljava/nio/ByteBuffer;"),
                                      field("hold", "J"),         field("javaForm", "[B"),
                                      field("wantsNumbers", "B"), field("numbers", "Ljava/lang/Object;")};
    return fields;
}

bool FindBytes(const yr_view &view, yr_bytes &bytes) {
    bytes = {view.data, view.size};
    return view.kind == YR_KIND_BYTES || yr_plain_bytes(view.whole.data, view.whole.size, &bytes.data, &bytes.size);
}

// Raw bytes get an array of their own, which becomes the program's.
void Fill(JNIEnv *env, jobject decoder, yr_bytes bytes, bool raw) {
    const auto &fields = FieldsOfDecoder(env, decoder);
    auto array = static_cast<jbyteArray>(env->GetObjectField(decoder, fields.data));
    jsize size = Length(env, bytes.size);
    if (raw || size > env->GetArrayLength(array)) {
        env->SetObjectField(decoder, fields.data, NewBytes(env, bytes.data, bytes.size));
        env->SetBooleanField(decoder, fields.raw, raw);
    } else {
        env->SetByteArrayRegion(array, 0, size, static_cast<const jbyte *>(bytes.data));
    }
    env->SetIntField(decoder, fields.size, size);
}

// Gives a Decoder MessagePack, or the array of numbers that it stands for. `sent` is the tag in the Java form, or 0.
void FillPacked(JNIEnv *env, jobject decoder, yr_bytes packed, jbyte sent) {
    const auto &fields = FieldsOfDecoder(env, decoder);
    const jbyte wanted = packed.size < kLeastNumbers ? -1 : env->GetByteField(decoder, fields.wantsNumbers);
    if (jarray numbers = wanted < 0 ? nullptr : ReadNumbers(env, packed, wanted ? wanted : sent)) {
        return env->SetObjectField(decoder, fields.numbers, numbers);
    }
    Fill(env, decoder, packed, false);
}

// Gives a Decoder a value that has a Java form, and returns false for any other value.
bool FillFromJava(JNIEnv *env, jobject decoder, const yr_view &view) {
    // A pickle of Python's own begins with its protocol, 0x80, and may have any buffers.
    const bool standsIn =
        view.kind == YR_KIND_PICKLE && view.size > 0 && *static_cast<const uint8_t *>(view.data) != 0x80;
    if (view.nbuffers == 0 || (view.kind != YR_KIND_MSGPACK && !standsIn)) return false;
    const yr_bytes form = yr_view_buffer(&view, 0);
    const auto *bytes = static_cast<const jbyte *>(form.data);
    if (form.size < kJavaFormHead || bytes[0] != kJavaFormMagic) return false;
    env->SetObjectField(decoder, FieldsOfDecoder(env, decoder).javaForm, NewBytes(env, form.data, form.size));
    const yr_bytes packed = standsIn ? yr_view_buffer(&view, 1) : yr_bytes{view.data, view.size};
    FillPacked(env, decoder, packed, form.size > kJavaFormHead ? bytes[kJavaFormHead] : 0);
    return true;
}

yr_bytes CopyOf(JNIEnv *env, jbyteArray array, std::string &copy) {
    copy.resize(env->GetArrayLength(array));
    env->GetByteArrayRegion(array, 0, static_cast<jsize>(copy.size()), reinterpret_cast<jbyte *>(copy.data()));
    return {copy.data(), copy.size()};
}

}  // namespace

yr_id Id(JNIEnv *env, jbyteArray id) {
    yr_id out{};
    env->GetByteArrayRegion(id, 0, YR_ID_SIZE, reinterpret_cast<jbyte *>(out.text));
    return out;
}

yr_id Id(JNIEnv *env, jstring id) {
    if (env->GetStringLength(id) != YR_ID_SIZE || env->GetStringUTFLength(id) != YR_ID_SIZE) {
        Fail(env, YR_NO_INSTANCE, "\"" + Text(env, id) + "\" is not the ID of an instance");
    }
    yr_id out[2];  // JNI appends a NUL
    env->GetStringUTFRegion(id, 0, YR_ID_SIZE, reinterpret_cast<char *>(out));
    return out[0];
}

std::vector<yr_id> Ids(JNIEnv *env, jbyteArray ids) {
    if (ids == nullptr) {
        return {};
    }
    jsize count = env->GetArrayLength(ids) / YR_ID_SIZE;
    std::vector<yr_id> out(count);
    env->GetByteArrayRegion(ids, 0, count * YR_ID_SIZE, reinterpret_cast<jbyte *>(out.data()));
    return out;
}

Encoded::Encoded(JNIEnv *env, jobject encoder) : env_(env) {
    const auto &fields = FieldsOfEncoder(env, encoder);
    array_ = static_cast<jbyteArray>(env->GetObjectField(encoder, fields.data));
    offset_ = env->GetIntField(encoder, fields.offset);
    kind_ = env->GetBooleanField(encoder, fields.raw) ? YR_KIND_VIEW : YR_KIND_MSGPACK;
    body_.size = env->GetIntField(encoder, fields.size);
    ids_ = Ids(env, static_cast<jbyteArray>(env->GetObjectField(encoder, fields.ids)));
    byValue_ = env->GetIntField(encoder, fields.byValue);
    javaForm_ = static_cast<jbyteArray>(env->GetObjectField(encoder, fields.javaForm));
    if (javaForm_ != nullptr) {
        buffers_[0] = CopyOf(env, javaForm_, javaFormCopy_);
        standIn_ = static_cast<jbyteArray>(env->GetObjectField(encoder, fields.standIn));
        if (auto numbers = static_cast<jarray>(env->GetObjectField(encoder, fields.numbers))) {
            numbers_.emplace(env, numbers, javaFormCopy_[kJavaFormHead]);
        }
    }
    if (array_ == nullptr) {
        body_.data =
            static_cast<char *>(env->GetDirectBufferAddress(env->GetObjectField(encoder, fields.direct))) + offset_;
    }
}

yr_value Encoded::Value() {
    if (array_ != nullptr) {
        if (body_.size > sizeof small_) {
            large_.reset(new jbyte[body_.size]);
        }
        jbyte *copy = large_ ? large_.get() : small_;
        env_->GetByteArrayRegion(array_, offset_, static_cast<jsize>(body_.size), copy);
        body_.data = copy;
    }
    yr_value value{};
    value.kind = kind_;
    value.parts = &body_;
    value.nparts = 1;
    value.contains = ids_.data() + byValue_;
    value.ncontains = ids_.size() - byValue_;
    if (javaForm_ != nullptr) {
        AddJavaForm(value);
    }
    return value;
}

void Encoded::AddJavaForm(yr_value &value) {
    value.buffers = buffers_;
    value.nbuffers = 1;
    if (numbers_) {
        value.kind = YR_KIND_NUMBERS;
        value.parts = numbers_->parts;
        value.nparts = std::size(numbers_->parts);
    } else if (standIn_ != nullptr) {
        value.kind = YR_KIND_PICKLE;
        buffers_[value.nbuffers++] = body_;
        body_ = CopyOf(env_, standIn_, standInCopy_);
    }
}

yr_arguments Encoded::Arguments() { return {Value(), ids_.data(), byValue_}; }

yr_id Encoded::Put(yr_session *session) {
    yr_id id;
    if (array_ == nullptr || javaForm_ != nullptr || body_.size <= sizeof small_) {
        yr_value value = Value();
        Check(env_, yr_put(session, &value, &id));
        return id;
    }
    yr_buffer buffer{};
    Check(env_, yr_buffer_create(session, kind_, body_.size, &buffer));
    std::unique_ptr<yr_buffer, decltype(&yr_buffer_release)> release(&buffer, yr_buffer_release);
    env_->GetByteArrayRegion(array_, offset_, static_cast<jsize>(body_.size), static_cast<jbyte *>(buffer.data));
    Check(env_, yr_publish(&buffer, ids_.data(), ids_.size(), &id));
    return id;
}

bool Shares(JNIEnv *env, jobject decoder, const yr_view &view) {
    yr_bytes bytes;
    return view.whole.size >= kLeastShared && env->GetBooleanField(decoder, FieldsOfDecoder(env, decoder).wantsView) &&
           FindBytes(view, bytes) && bytes.size >= kLeastShared;
}

void Share(JNIEnv *env, jobject decoder, View &view) {
    const auto &fields = FieldsOfDecoder(env, decoder);
    yr_bytes bytes;
    FindBytes(view, bytes);
    jobject buffer = Made(env->NewDirectByteBuffer(const_cast<void *>(bytes.data), Length(env, bytes.size)));
    env->SetObjectField(decoder, fields.view, buffer);
    env->SetLongField(decoder, fields.hold, Handle(view.hold));
    view.hold = nullptr;
}

void Copy(JNIEnv *env, jobject decoder, const yr_view &view) {
    bool wantsBytes = env->GetBooleanField(decoder, FieldsOfDecoder(env, decoder).wantsBytes);
    yr_bytes bytes;
    if ((wantsBytes || view.kind == YR_KIND_BYTES) && FindBytes(view, bytes)) {
        return Fill(env, decoder, bytes, true);
    }
    if (FillFromJava(env, decoder, view)) {
        return;
    }
    if (view.kind == YR_KIND_MSGPACK || view.size == 0) {
        return FillPacked(env, decoder, {view.data, view.size}, 0);
    }
    char *packed = nullptr;
    size_t size = 0;
    yr_code code = yr_plain_msgpack(view.whole.data, view.whole.size, &packed, &size);
    std::unique_ptr<char, decltype(&std::free)> release(packed, std::free);
    if (packed == nullptr) {
        throw std::bad_alloc();
    }
    if (code != YR_OK) {
        Fail(env, code, {packed, size});
    }
    FillPacked(env, decoder, {packed, size}, 0);
}

}  // namespace yr::jni
