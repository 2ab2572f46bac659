// The field numbers of pkg/wire/control.proto that the core uses. A test compares the two.
#pragma once

namespace yr::core::pb {

// clang-format off
namespace Hello { enum { kRole = 1, kPrefix = 2, kLanguage = 3, kLanguageVersion = 4, kSdkVersion = 5, kPid = 6,
    kTenant = 7, kJob = 8, kToken = 9, kResumeToken = 10, kWorkerId = 11, kInterpreter = 12, kCodePaths = 13,
    kWorkingDir = 14, kNamespace = 15, kRecycleMs = 16, kMaxWorkers = 17, kCommand = 18, kHasProgressPage = 19,
    kWorker = 20, kEnvVars = 21, kLeases = 22, kEvicts = 23, kFunction = 24, kRuntimeEnv = 25, kApart = 26,
    kAccessKey = 27, kSecretKey = 28 }; }
namespace WorkerState { enum { kAssignment = 1, kRunning = 2, kLastDelivery = 3, kInstanceState = 4 }; }
namespace Welcome { enum { kVersion = 1, kJob = 2, kNode = 3, kNodeIp = 4, kResumeToken = 5, kCredit = 6,
    kInlinePutBudget = 7, kInlinePutMax = 8, kInlineResultMax = 9, kServerVersion = 10, kResumed = 11, kLogDir = 12,
    kAssignment = 13, kStoreCapacity = 14, kPrefix = 15, kChecksKeys = 16, kTls = 17, kMemoryOnly = 18 }; }
namespace WorkerAssignment { enum { kJob = 1, kTenant = 2, kInstanceId = 3, kConcurrency = 4, kNamespace = 5,
    kCreate = 6, kNode = 7, kCodePaths = 8, kPool = 9, kOptions = 10, kHirer = 11, kHire = 12, kHirerTag = 13,
    kRestarts = 14, kGroup = 15, kBundle = 16 }; }
namespace Options { enum { kName = 1, kNamespace = 2, kCpu = 3, kMemory = 4, kCustomResources = 5, kConcurrency = 6,
    kRetryTimes = 7, kRecoverRetryTimes = 8, kEnvVars = 9, kMaxInstances = 10, kMinInstances = 11,
    kScheduleTimeoutMs = 12, kLabels = 13, kPriority = 14, kDetached = 15, kOrdered = 16, kGraceMs = 17,
    kIdleTimeoutS = 18, kCustomExtensions = 19, kRuntimeEnv = 20, kGetIfExists = 21, kIsAsync = 22, kAffinities = 23,
    kPreferredInOrder = 24, kRequiredInOrder = 25, kPreferredOrFail = 26, kResourceGroup = 27, kBundle = 28,
    kGroup = 29, kPreemptible = 30, kPorts = 31, kFunction = 32, kCodePaths = 33, kRecoverTimeoutMs = 34,
    kLanguage = 35, kHandler = 36, kRuntime = 37 }; }
namespace Affinity { enum { kKind = 1, kType = 2, kScope = 3, kTests = 4 }; }
namespace LabelTest { enum { kOp = 1, kKey = 2, kValues = 3 }; }
namespace GroupAsk { enum { kCreate = 1, kRemove = 2, kList = 3, kTimeoutMs = 4, kTenant = 5 }; }
namespace GroupAnswer { enum { kStatus = 1, kGroups = 2 }; }
namespace ResourceGroup { enum { kName = 1, kStrategy = 2, kBundles = 3, kState = 4, kStatus = 5, kJob = 6, kId = 7 }; }
namespace Bundle { enum { kResources = 1, kNode = 2, kNodeIp = 3 }; }
namespace Measures { enum { kMeasures = 1 }; }
namespace Measure { enum { kName = 1, kKind = 2, kHelp = 3, kUnit = 4, kLabels = 5, kValue = 6, kBounds = 7,
    kCounts = 8 }; }
namespace Symbol { enum { kModule = 1, kName = 2 }; }
namespace Function { enum { kNumber = 1, kCodeId = 2, kName = 3, kLanguage = 4, kCode = 5, kCodeObject = 6,
    kCodeValue = 7, kOptions = 8, kInitializer = 9, kSymbol = 10 }; }
namespace Create { enum { kNumber = 1, kInstanceId = 2, kCodeId = 3, kName = 4, kLanguage = 5, kCode = 6,
    kCodeObject = 7, kOptions = 8, kArgs = 9, kArgsBlob = 10, kDeps = 11, kNvals = 12, kDescriptor = 13,
    kSymbol = 14, kSpan = 15 }; }
namespace Bind { enum { kNumber = 1, kInstanceId = 2 }; }
namespace Lookup { enum { kName = 1, kNamespace = 2, kTenant = 3 }; }
namespace Found { enum { kFound = 1, kInstanceId = 2, kDescriptor = 3, kLanguage = 4, kState = 5, kOrdered = 6,
    kClass = 7 }; }
namespace Kill { enum { kInstanceId = 1, kWait = 2 }; }
namespace Cancel { enum { kIds = 1, kForce = 2, kRecursive = 3 }; }
namespace Status { enum { kCode = 1, kMessage = 2 }; }
namespace InstanceEvent { enum { kInstanceId = 1, kState = 2, kBoundTo = 3, kStatus = 4, kError = 5, kDescriptor = 6,
    kKept = 7 }; }
namespace Shutdown { enum { kGraceMs = 1, kReason = 2, kSave = 3 }; }
namespace LeaseRequest { enum { kSize = 1, kWish = 2 }; }
namespace Lease { enum { kStatus = 1, kSegment = 2, kGeneration = 3, kSize = 4 }; }
namespace MapRequest { enum { kResumeToken = 1, kSegment = 2, kGeneration = 3, kWritable = 4 }; }
// clang-format on

}  // namespace yr::core::pb
