// The ways in which programs declare, register and call functions. This is C++14.
#pragma once

#include <yr/yr.h>

namespace forms {

enum class Colour { kRed, kBlue };

}  // namespace forms

MSGPACK_ADD_ENUM(forms::Colour)

namespace forms {

struct Pixel {
    Colour colour = Colour::kRed;
    std::map<std::string, std::vector<int>> tags;
    MSGPACK_DEFINE_MAP(colour, tags)
};

struct Padding {
    virtual ~Padding() = default;
    long unused = 0;
};

struct Shape {
    virtual ~Shape() = default;
    virtual int Corners() const = 0;
    int Side() const noexcept { return side; }
    int side = 0;
};

class Square : public Padding, public Shape {
public:
    int Corners() const override { return 4; }
    void Grow() { ++side; }
    YR_STATE(side, later_);

private:
    int later_ = 0;
};

// Its virtual function has the same index as Shape's, and it cannot be copied.
struct Guarded {
    static Guarded *New() { return new Guarded; }
    virtual ~Guarded() = default;
    virtual int Corners() const { return 0; }
    std::mutex mutex;
    YR_STATE()
};

inline Square *NewSquare(int side) {
    auto *square = new Square;
    square->side = side;
    return square;
}

inline int Side() noexcept { return 1; }
template <typename T>
T Halved(T x) {
    return x / 2;
}
inline int Overloaded(int) { return 3; }
inline int Overloaded(const std::string &) { return -1; }
inline int Lengths(std::string a, std::string &b, const std::string &c, std::string &&d) {
    return static_cast<int>((a + b + c + d).size());
}
inline Pixel Painted(Pixel pixel) {
    pixel.colour = Colour::kBlue;
    return pixel;
}
static auto *const negated = +[](int x) { return -x; };

YR_INVOKE(forms::Side, Halved<int>, static_cast<int (*)(int)>(Overloaded), Lengths, &Painted, negated);
YR_INVOKE(NewSquare, &Shape::Corners, &Square::Side, &Square::Grow)
YR_INVOKE(Guarded::New, &Guarded::Corners)

inline YR::Generator<double> Each(std::vector<double> numbers) {
    return YR::Generator<double>([numbers](auto &yield) {
        for (double number : numbers) yield(number);
    });
}
YR_INVOKE(Each)

inline double SumOfItems() {
    double sum = 0;
    for (double part : YR::Function(Each).Items(std::vector<double>{3, 4})) sum += part;
    return sum;
}

/// Returns 0, 1, 2, ... 9.
inline std::vector<int> CallAll() {
    std::string text = "a";
    const char *pointer = "bc";
    Pixel pixel;
    pixel.tags["n"] = {8};
    const Pixel painted = *YR::Get<Pixel>(YR::Function(Painted).Invoke(pixel));

    YR::InvokeOptions options{100, 200};
    YR::ResourcePreferredAffinity rule(YR::LabelExistsOperator("none"));
    options.AddAffinity(rule).AddAffinity({rule}).AddAffinity({rule, rule});
    auto handler = YR::Function(negated);
    handler = YR::Function(&Halved<int>).Options(options);

    const YR::InstanceHandler<Square> square = YR::Instance(NewSquare).Invoke(YR::Put(5));
    YR::ObjectRef<void> grown = square.Function(&Square::Grow).Invoke();
    YR::Wait(grown);
    return {
        *YR::Get(YR::Instance(Guarded::New).Invoke().Function(&Guarded::Corners).Invoke()),
        *YR::Get(YR::Function(Side).Invoke()),
        *YR::Get(handler.Invoke(short{4})),
        *YR::Get(YR::Function(static_cast<int (*)(int)>(Overloaded)).Invoke(0)),
        *YR::Get(square.Function(&Shape::Corners).Invoke()),
        *YR::Get(YR::Function(Lengths).Invoke(pointer, text, YR::Put(text), std::string("d"))),
        *YR::Get(square.Function(&Square::Side).Invoke()),
        *YR::Get(YR::Function(negated).Invoke(-7)),
        painted.colour == Colour::kBlue ? painted.tags.at("n")[0] : -1,
        *YR::Get(YR::Function(negated).Options({.alwaysLocalMode = true}).Invoke(-9)),
    };
}

}  // namespace forms
