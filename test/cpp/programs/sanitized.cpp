// A library that is built with AddressSanitizer.
#include "yr/api/yr_invoke.h"

int ReadElement(int index) {
    const std::vector<int> three(3, 7);
    return three.data()[index];
}

YR_INVOKE(ReadElement)
