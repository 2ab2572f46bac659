// A worker binary that has plugin.cpp linked in.
#include "yr/api/yr_core.h"

int main(int argc, char **argv) { YR::Run(argc, argv); }
