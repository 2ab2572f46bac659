// Small macros that programs may use.
#pragma once

#include "yr/api/exception.h"

#define COMBINE(a, b) a##b
#define COMBINE_WRAPPER(a, b) COMBINE(a, b)
#define UNIQ_VAR_NAME(prefix) COMBINE_WRAPPER(prefix, __LINE__)
#define AUTO_VAR UNIQ_VAR_NAME(yrVariable)

#define YR_UNUSED __attribute__((unused))
#define YR_LIKELY(condition) __builtin_expect(!!(condition), 1)
#define YR_UNLIKELY(condition) __builtin_expect(!!(condition), 0)
#define YR_ALWAYS_FORCE_INLINE inline __attribute__((always_inline))
#define YR_RUNTIME_SINGLETON_EXPORT __attribute__((visibility("default")))

#define YR_THROW_IF(condition, exception) \
    do {                                  \
        if (YR_UNLIKELY(condition)) {     \
            throw exception;              \
        }                                 \
    } while (false)

#define CHECK_FAIL_THROW_EXCEPTION(condition, msg) YR_THROW_IF(!(condition), ::YR::Exception(msg))
#define YR_ASSERT(condition) CHECK_FAIL_THROW_EXCEPTION(condition, "Assertion " #condition " failed !!!")

// Programs search for these texts as they are spelled.
#define THROW_WHEN_IS_RANGE(isRange)                                                                                \
    YR_THROW_IF(isRange, ::YR::Exception::IncorrectInvokeUsageException(                                            \
                             "unsupproted invoke type: range instance handler cannont be used to invoke directly, " \
                             "please execute 'GetInstances' first."))
#define THROW_WHEN_IS_NOT_RANGE(isRange)                                                                        \
    YR_THROW_IF(!(isRange), ::YR::Exception::IncorrectFunctionUsageException(                                   \
                                "unsupproted function type: this function can only be used for range instance " \
                                "handler, please check whether range is enabled in InvokeOptions."))
