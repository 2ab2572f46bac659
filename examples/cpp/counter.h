// An ordinary class with a factory. Each instance of it lives in a process of its own.
#pragma once

#include "yr/yr.h"

class Counter {
public:
    static Counter *Create() { return new Counter; }

    int Add(int n) { return count_ += n; }
    int Get() const { return count_; }

    YR_STATE(count_)  // what is saved, if the instance is to survive a crash

private:
    int count_ = 0;
};
