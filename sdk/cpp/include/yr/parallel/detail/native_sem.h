// Existing programs include this path; it declares nothing of its own.
#pragma once

#include "yr/parallel/detail/parallel_for_local.h"
