// The lifecycle of the library in a driver and in a worker.
#pragma once

#include "yr/api/client_info.h"
#include "yr/api/config.h"

namespace YR {

/// Names the edition, such as "0.6", whose defaults this program, its workers and its clients of the data system get.
/// It wins over $YR_EDITION. Throws 1001 for an unknown edition, and 4001 for a change between Init and Finalize.
/// A worker keeps the edition of its job.
void SetEdition(const std::string &edition);

/// Begins a job: on the node that is named, else on the one of this machine, else on a temporary one.
/// Unknown flags are ignored. A second call changes nothing and returns the same.
ClientInfo Init(const Config &conf, int argc, char **argv);
ClientInfo Init(const Config &conf);
ClientInfo Init(int argc, char **argv);

/// Ends the job, with its objects and all instances that are not detached. Init may follow. The end of
/// the process does the same. Throws 4006 in a worker.
void Finalize();

/// Prints here what the job's workers print, on all nodes; Finalize waits for the last lines. Call it once after Init.
void LogToDriver();

/// Throws 4001 before Init.
bool IsLocalMode();

/// Whether this process is a worker.
bool IsOnCloud();

/// Ends this worker; the calls that it has fail. Throws 4006 in a driver.
void Exit();

/// The main function of a worker binary that has its functions linked in.
void Run(int argc, char *argv[]);

/// Runs calls until this worker is told to end. It follows Init with Config::isDriver = false.
void ReceiveRequestLoop();

/// For main loops that expect process images to be restored. yr restores objects only, so there is never a need.
inline bool NeedReInit() { return false; }
inline void ReInit() {}

/// In a member function: saves what YR_STATE lists. A restarted instance begins from the last save.
/// The timeout is in seconds, above 0 or -1. Throws 4006 outside an instance.
void SaveState(const int &timeout = DEFAULT_SAVE_LOAD_STATE_TIMEOUT);

/// Makes a new object from the last save and runs its YR_RECOVER. Later calls use the new object, and the running call
/// keeps the old object.
void LoadState(const int &timeout = DEFAULT_SAVE_LOAD_STATE_TIMEOUT);

}  // namespace YR
