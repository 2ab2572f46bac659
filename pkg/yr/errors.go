package yr

import (
	"errors"
	"fmt"
)

// Code is the public number of an error. Programs written for openYuanrong
// compare these numbers, so they never change.
type Code int32

// The codes that the system itself produces. `make generate` copies the meaning and the advice in the comment on each
// code into docs/errors.md.
const (
	OK Code = 0

	// ParamInvalid: A parameter is malformed.
	// Advice: Correct the parameter that the message names.
	ParamInvalid Code = 1001
	// ResourceNotEnough: The resources exist, but did not become free in time.
	// Advice: Raise `schedule_timeout_ms`, ask for less, or declare more resources.
	ResourceNotEnough Code = 1002
	// InstanceNotFound: There is no such instance. It has ended, or belongs to the namespace or tenant that the message
	// names.
	// Advice: Look at `yr list instances`.
	InstanceNotFound Code = 1003
	// InstanceDuplicated: An instance of another class has the name. The message names both classes.
	// Advice: Choose another name, or get that instance with `yr.get_instance(name)`.
	InstanceDuplicated Code = 1004
	// RateLimited: A bounded queue is full, or the tenant's quota is used up.
	// Advice: Collect results or end instances before you ask for more.
	RateLimited Code = 1005
	// ResourceConfigError: No node is large enough for the request.
	// Advice: Ask for less. The message says which resource is short, and how much the largest node has.
	ResourceConfigError Code = 1006
	// InstanceExited: The instance has ended.
	// Advice: Read the reason in the message, or run `yr why ID`.
	InstanceExited Code = 1007
	// GroupFailed: Not all members of a group found room in time.
	// Advice: Run `yr why GROUP`, and then ask for less or wait longer.
	GroupFailed Code = 1010
	// InstanceEvicted: The cluster ended the instance, because it was idle for too long or to make room for others.
	// Advice: Create it again.
	InstanceEvicted Code = 1013
	// Unauthorized: The token is wrong, expired or revoked, or its role or tenant does not allow the request.
	// Advice: Use another token, which `yr token create` makes.
	Unauthorized Code = 1014
	// FunctionNotFound: No function is registered under the URN that the program names.
	// Advice: Use one of the registered functions that the message lists.
	FunctionNotFound Code = 1015
	// ScheduleCancelled: The job or group of the work ended before the work was placed.
	// Advice: Find out what ended the job.
	ScheduleCancelled Code = 1017
	// UserCodeLoad: A function or class could not be loaded in the worker.
	// Advice: Make its module importable there, for example with `Config(load_paths=[...])`.
	UserCodeLoad Code = 2001
	// UserException: User code raised an exception.
	// Advice: Catch it by its own class.
	UserException Code = 2002
	// WorkerLost: The worker died while it ran the call.
	// Advice: Read the exit code or signal in the message. `retry_times` repeats such calls.
	WorkerLost Code = 3001
	// Communication: A connection or a daemon was lost while the call was in flight.
	// Advice: Repeat the call if it may run twice.
	Communication Code = 3002
	// Internal: The call was canceled, its result cannot be serialized, or there was an internal error.
	// Advice: The message says which. The daemon's log has the details of an internal error.
	Internal Code = 3003
	// InitUsage: `yr.init` was used wrongly.
	// Advice: Correct the argument that the message names.
	InitUsage Code = 4001
	// InitConnection: No daemon responds at the address.
	// Advice: Run `yr status`. Without a cluster, leave out the address.
	InitConnection Code = 4002
	// Deserialization: A value could not be read.
	// Advice: Make its class available on both sides.
	Deserialization Code = 4003
	// GetTimeout: `get` ran out of time.
	// Advice: Give a longer timeout. `yr why ID` says what the call waits for.
	GetTimeout Code = 4005
	// FunctionUsage: The function cannot be called this way, for example because it is a coroutine function.
	// Advice: The message says what can be called.
	FunctionUsage Code = 4006
	// CreateUsage: An instance was created with invalid options.
	// Advice: Correct the option that the message names.
	CreateUsage Code = 4007
	// InvokeUsage: This session does not know the function or handle.
	// Advice: Use functions and handles after `yr.init`, in the session that has them.
	InvokeUsage Code = 4008
	// KillUsage: `yr.exit` was called outside of an instance.
	// Advice: End a function by returning from it.
	KillUsage Code = 4009
	// StoreFull: The node's shared memory is full, or the tenant's share of it.
	// Advice: Drop references, or raise `values.shared_memory_num` or the quota.
	StoreFull Code = 4202
	// DiskFailed: The disk has failed.
	// Advice: The message has the file and the operating system's reason.
	DiskFailed Code = 4203
	// DiskFull: A disk is full, or the tenant has reached its quota of stored bytes.
	// Advice: Delete data, or enlarge the disk or the quota. Work that waits for space then continues by itself.
	DiskFull Code = 4204
	// KeyExists: The key exists, and the write was conditional on its absence.
	// Advice: Read the key, or write without `ExistenceOpt.NX`.
	KeyExists Code = 4206
	// ObjectNotFound: The object was released, is lost, or belongs to another job. A program also gets this code when
	// it deletes a stream that does not exist.
	// Advice: Keep a reference for as long as the object is needed. For a stream, look at `yr list streams`.
	ObjectNotFound Code = 4299
	// DependencyFailed: An argument of the call has failed.
	// Advice: Read that argument's error in the message.
	DependencyFailed Code = 4306
	// Finalized: The session has ended.
	// Advice: Call `yr.init` again.
	Finalized Code = 9000
	// Interrupted: The operation was interrupted, and nothing was left running.
	// Advice: Start it again.
	Interrupted Code = 9008
	// DeadlineExceeded: The call's own deadline passed before it ended.
	// Advice: Allow more time, or make the call smaller.
	DeadlineExceeded Code = 9010
	// VersionMismatch: The SDK and the daemon share no protocol version, or a node is too old for a feature.
	// Advice: Install the SDK of the daemon's version, or upgrade all nodes.
	VersionMismatch Code = 9012
	// FrameMalformed: A message broke the layout of the protocol, or one of its limits.
	// Advice: Compare the call with the limits of calls and values.
	FrameMalformed Code = 9013
	// AlreadyRunning: The session or the data directory belongs to a running daemon.
	// Advice: Run `yr stop`, or give another `--log-dir-prefix`.
	AlreadyRunning Code = 9014
)

// The codes of keys that have no equivalent above: 420000 and openYuanrong's
// status number of its data system.
const (
	// SelfNested: A key was to be nested in itself.
	// Advice: Leave it out of its own nested keys.
	SelfNested Code = 420010
	// OutOfRange: The offset is beyond the end of the value.
	// Advice: Ask for the value's size first.
	OutOfRange Code = 420012
	// Unavailable: Only unreachable nodes have the key, its value, the stream or the instance. The HTTP status is 503.
	// Advice: Try again, or run `yr give-up NODE` if the node is switched off for good.
	Unavailable Code = 421002
	// AlreadySealed: The key takes no more writes.
	// Advice: Write another key, or delete this one first.
	AlreadySealed Code = 422000
	// WriteBackFull: Too many values are waiting to be written to the second level.
	// Advice: Write more slowly.
	WriteBackFull Code = 422003
	// BufferLost: The buffer was lost when the daemon restarted.
	// Advice: Create the value again.
	BufferLost Code = 422006
	// KeyLost: A replicated key may be lost with its nodes. Python raises `yr.datasystem.KeyLostError`, a
	// `YRRuntimeError`.
	// Advice: Write the key again, or run `yr ds accept-loss` to let lost keys count as missing.
	KeyLost Code = 422900 // openYuanrong has no such status
)

var codeNames = map[Code]string{
	OK: "OK", ParamInvalid: "PARAM_INVALID", ResourceNotEnough: "RESOURCE_NOT_ENOUGH",
	InstanceNotFound: "INSTANCE_NOT_FOUND", InstanceDuplicated: "INSTANCE_DUPLICATED",
	RateLimited: "INVOKE_RATE_LIMITED", ResourceConfigError: "RESOURCE_CONFIG_ERROR",
	InstanceExited: "INSTANCE_EXITED", GroupFailed: "GROUP_SCHEDULE_FAILED", InstanceEvicted: "INSTANCE_EVICTED",
	Unauthorized: "AUTHORIZATION", FunctionNotFound: "FUNCTION_META_NOT_FOUND", ScheduleCancelled: "SCHEDULE_CANCELLED",
	UserCodeLoad: "USER_CODE_LOAD", UserException: "USER_FUNCTION_EXCEPTION",
	WorkerLost: "REQUEST_BETWEEN_RUNTIME_BUS", Communication: "INNER_COMMUNICATION",
	Internal: "INNER_SYSTEM_ERROR", InitUsage: "INCORRECT_INIT_USAGE",
	InitConnection: "INIT_CONNECTION_FAILED", Deserialization: "DESERIALIZATION_FAILED",
	GetTimeout: "GET_OPERATION_FAILED", FunctionUsage: "INCORRECT_FUNCTION_USAGE",
	CreateUsage: "INCORRECT_CREATE_USAGE", InvokeUsage: "INCORRECT_INVOKE_USAGE",
	KillUsage: "INCORRECT_KILL_USAGE", StoreFull: "SHARED_MEMORY_LIMITED",
	DiskFailed: "OPERATE_DISK", DiskFull: "INSUFFICIENT_DISK", KeyExists: "KEY_ALREADY_EXIST",
	ObjectNotFound: "DATASYSTEM_FAILED", DependencyFailed: "DEPENDENCY_FAILED",
	Finalized: "FINALIZED", Interrupted: "CLIENT_TERMINAL_KILLED",
	DeadlineExceeded: "REQ_TIMEOUT", VersionMismatch: "VERSION_MISMATCH",
	FrameMalformed: "FRAME_MALFORMED", AlreadyRunning: "ALREADY_RUNNING",
	KeyLost:    "KEY_LOST",
	SelfNested: "SELF_NESTED", OutOfRange: "OUT_OF_RANGE", AlreadySealed: "ALREADY_SEALED", WriteBackFull: "WRITE_BACK_QUEUE_FULL",
	BufferLost: "BUFFER_DEPRECATED", Unavailable: "RPC_UNAVAILABLE",
	StreamDamaged: "DATA_INCONSISTENCY", StreamNotFound: "STREAM_NOT_FOUND", StreamWorkerLost: "WORKER_WAS_LOST",
	StreamInUse: "STREAM_IN_USE", StreamDeleting: "STREAM_DELETE_IN_PROGRESS", StreamResource: "STREAM_RESOURCE_ERROR",
	StreamClosed: "ALREADY_CLOSED",
}

func (c Code) String() string {
	if s, ok := codeNames[c]; ok {
		return s
	}
	return fmt.Sprintf("CODE_%d", int32(c))
}

// Error makes a code a target of errors.Is: errors.Is(err, yr.InstanceNotFound).
func (c Code) Error() string { return c.String() }

// Error is an error with a public code. Op says what was being done, Msg what
// stood in the way and what to do about it, Err the cause, if there is one.
type Error struct {
	Op   string
	Code Code
	Msg  string
	Err  error

	Detail Detail `json:",omitempty"`
	Growth Growth `json:"-"` // of work that has found no room
}

// E makes an *Error. It is the one way to give an error a public code, and it
// is called where the mistake becomes visible to a user.
func E(op string, code Code, format string, args ...any) *Error {
	return &Error{Op: op, Code: code, Msg: fmt.Sprintf(format, args...)}
}

// Wrap gives err an operation and a code; the code of an *Error inside err wins.
func Wrap(op string, code Code, err error) error {
	if err == nil {
		return nil
	}
	if c := CodeOf(err); c != Internal {
		code = c
	}
	return &Error{Op: op, Code: code, Err: err}
}

func (e *Error) Error() string {
	s := e.Op
	if e.Msg != "" {
		s += ": " + e.Msg
	}
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

func (e *Error) Unwrap() error { return e.Err }

// Is says whether target is this error's code.
func (e *Error) Is(target error) bool { return target == error(e.Code) }

// CodeOf returns the public code of err: OK for nil, Internal if it carries none.
func CodeOf(err error) Code {
	if err == nil {
		return OK
	}
	var e *Error
	if errors.As(err, &e) {
		return e.Code
	}
	return Internal
}

// Reason is the text of an error without the operation that failed.
func Reason(err error) string {
	var e *Error
	if errors.As(err, &e) && e.Msg != "" {
		return e.Msg
	}
	return err.Error()
}
