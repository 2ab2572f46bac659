// Existing programs include this path.
#pragma once

#include "yr/api/object_store.h"
