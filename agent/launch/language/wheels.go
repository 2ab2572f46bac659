package language

// InstallNativeSDKs is the advice for a machine that lacks the SDK for C++ or Java.
const InstallNativeSDKs = "the Python-only wheel comes without it: install the full wheel (`make wheel`; it needs glibc 2.27 or newer)"
