// Existing programs include this path.
#pragma once

#include "yr/api/local_mode_runtime.h"
