// The fixed part of the C++ program. model.py describes the words.
#pragma once

#include <unistd.h>

#include <chrono>
#include <optional>
#include <sstream>

#include "yr/yr.h"

using Time = std::chrono::system_clock::time_point;
using Refs = std::vector<YR::ObjectRef<int>>;  // only passed on, so their type does not matter

/// Reads or prints, so that one function describes the words of a type.
struct Words {
    bool reads;
    std::stringstream text;

    void Word(std::string &word) {
        if (reads) {
            text >> word;
        } else {
            text << word << ' ';
        }
    }

    int64_t Number(int64_t number) {
        std::string word = std::to_string(number);
        Word(word);
        return std::stoll(word);
    }

    std::string Hex(const std::string &data) {
        std::string word = "x", parsed;
        for (unsigned char c : data) word += {"0123456789abcdef"[c / 16], "0123456789abcdef"[c % 16]};
        Word(word);
        for (size_t i = 1; i < word.size(); i += 2) parsed += static_cast<char>(std::stoi(word.substr(i, 2), 0, 16));
        return parsed;
    }

    void Visit(std::string &v) { v = Hex(v); }
    void Visit(Time &v) { v = Time(Time::duration(Number(v.time_since_epoch().count()))); }

    void Visit(std::vector<char> &v) {
        std::string data = Hex({v.begin(), v.end()});
        v.assign(data.begin(), data.end());
    }

    template <typename T>
    void Visit(std::optional<T> &v) {
        if (reads ? (text >> std::ws).peek() == 'n' : !v) {
            std::string word = "null";
            return Word(word);
        }
        Visit(v ? *v : v.emplace());
    }

    template <typename T>
    void Visit(std::vector<T> &v) {
        v.resize(Number(v.size()));
        for (size_t i = 0; i < v.size(); i++) {
            T item = v[i];  // a vector of bool has no references
            Visit(item);
            v[i] = item;
        }
    }

    template <typename K, typename T>
    void Visit(std::map<K, T> &v) {
        auto entry = v.begin();
        for (int64_t left = Number(v.size()); left > 0; left--) {
            K key = reads ? K() : entry++->first;
            Visit(key);
            Visit(v[key]);
        }
    }

    template <typename T>
    void Visit(T &v) {
        if constexpr (std::is_integral_v<T>) {
            v = Number(v);
        } else if constexpr (std::is_floating_point_v<T>) {
            double wide = v;
            int64_t bits;
            std::memcpy(&bits, &wide, sizeof bits);
            bits = Number(bits);
            std::memcpy(&wide, &bits, sizeof bits);
            v = wide;
        } else {
            std::string word = "record";
            Word(word);
            std::apply([&](auto &...fields) { (Visit(fields), ...); }, v.Fields());
        }
    }
};

template <typename T>
std::string Show(T value) {
    Words words{false, {}};
    words.Visit(value);
    return words.text.str();
}

template <typename T>
T Parse(const std::string &text) {
    T value;
    Words{true, std::stringstream(text)}.Visit(value);
    return value;
}

template <typename R, typename A>
R Call(const std::string &language, const std::string &urn, const std::string &name, A argument) {
    if (language == "cpp") return *YR::Get(YR::CppFunction<R>(name).SetUrn(urn).Invoke(argument));
    if (language == "go") return *YR::Get(YR::GoFunction<R>(name).SetUrn(urn).Invoke(argument));
    if (language == "java") return *YR::Get(YR::JavaFunction<R>("values.Generated", name).SetUrn(urn).Invoke(argument));
    return *YR::Get(YR::PyFunction<R>("generated", name).SetUrn(urn).Invoke(argument));
}

template <typename T>
std::string ActOn(std::string action, int index, std::string language, std::string place, std::string text) {
    const std::string number = std::to_string(index);
    if (action == "pass") return Call<std::string>(language, place, "show" + number, Parse<T>(text));
    if (action == "fetch") return Show(Call<T>(language, place, "make" + number, text));
    if (action == "read") return Show(*YR::KV().Read<T>(place, 10));
    YR::KV().Write(place, Parse<T>(text));
    return "";
}

template <typename T>
Refs PutOne(std::string text) {
    return {YR::ObjectRef<int>(YR::Put(Parse<T>(text)).Untyped())};
}

static std::map<int, std::pair<decltype(&ActOn<int>), decltype(&PutOne<int>)>> records;

template <typename T>
bool Add(int index) {
    return records.insert({index, {ActOn<T>, PutOne<T>}}).second;
}

std::string act(std::string action, int index, std::string language, std::string place, std::string text) {
    return records.at(index).first(action, index, language, place, text);
}

Refs put(int index, std::string text) { return records.at(index).second(text); }

YR_INVOKE(act, put);

template <typename T>
struct Holder {
    static Holder *create() { return new Holder; }
    std::string Show() { return ::Show(kept); }

    int Keep(std::string text) {
        kept = Parse<T>(text);
        YR::SaveState();
        return getpid();
    }

    T kept;
    YR_STATE(kept);
};
