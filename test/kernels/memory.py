"""Checks shared values whose sizes lie around page boundaries. It runs under old kernels, and with pages of 64 KiB."""

import numpy as np
import yr

SIZES = [base + more for base in (4 << 10, 64 << 10, 132 << 10, 1 << 20, 5 << 20) for more in (-1, 0, 4097)]


def pattern(size: int) -> np.ndarray:
    return np.resize(np.arange(1, 252, dtype=np.uint8), size)


yr.init()
invert = yr.invoke(lambda array: ~array)
refs = {size: invert.invoke(yr.put(pattern(size))) for size in SIZES}
for size in SIZES[::2]:  # their neighbors must survive
    assert np.array_equal(yr.get(refs.pop(size)), ~pattern(size)), size
for size in SIZES:
    yr.kv_write("key", pattern(size).tobytes())
    assert yr.kv_read("key") == pattern(size).tobytes(), size
views = {size: yr.get(ref) for size, ref in refs.items()}
yr.finalize()  # the views get private copies of their pages
for size, view in views.items():
    assert np.array_equal(view, ~pattern(size)), size
print("all values are intact")
