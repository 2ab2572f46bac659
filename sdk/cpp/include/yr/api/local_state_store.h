// Existing programs include this path.
#pragma once

#include "yr/api/kv_manager.h"
