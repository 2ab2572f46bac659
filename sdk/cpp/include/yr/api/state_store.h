// Existing programs include this path. SaveState and LoadState are in yr_core.h.
#pragma once
