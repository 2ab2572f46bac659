// All of the driver is in the library that the workers load too.
int RunSuite(int argc, char **argv);

int main(int argc, char **argv) { return RunSuite(argc, argv); }
