// Compiled for each version of the language: all headers that yr/yr.h does not include, and all forms of source.
#include "../api/forms.h"

#include "yr/api/local_instance_manager.h"
#include "yr/api/local_state_store.h"
#include "yr/api/state_store.h"
#include "yr/api/wait_request_manager.h"
