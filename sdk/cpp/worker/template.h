// The template: a process with one thread and no user code, which forks workers for its node. agent/launch/DESIGN.md
// describes the protocol.
#pragma once

/// Returns only in a worker, which then has its environment, directory, output files and title (over `argv`).
/// The template itself ends when the node closes `control`.
void ServeForks(int control, int argc, char **argv);
