"""The exceptions that ``yr`` raises, and how a remote failure becomes one of them.

The classes and their texts are openYuanrong's. Two functions at the end are the
way in for the core: ``pack_user_exception`` in the worker, ``remote_error`` at the
caller. What user code raised keeps its class on the way:

    try:
        yr.get(divide.invoke(1, 0))
    except ZeroDivisionError as e:      # also a yr.YRInvokeError, also a RuntimeError
        print(e)                        # the worker's whole traceback
        print(e.cause)                  # the ZeroDivisionError itself
"""

from __future__ import annotations

import pickle
import traceback
import types
from typing import TYPE_CHECKING, Any, ClassVar, NoReturn, Union

from yr._base.pickling.recipe import _rebuild as _rebuild, blank, dump, follow, portable, resemble, with_substitute
from yr.err_type import ErrorCode, ErrorInfo, ModuleCode, named, number

if TYPE_CHECKING:
    from concurrent.futures import Future

__all__ = [
    "CancelError",
    "GeneratorFinished",
    "GetTimeoutError",
    "YRCgraphCapacityExceeded",
    "YRChannelError",
    "YRChannelTimeoutError",
    "YRError",
    "YRInvokeError",
    "YRRuntimeError",
    "YRTimeoutError",
    "YRTypeError",
    "YRValueError",
    "YRequestError",
    "deal_with_error",
    "deal_with_yr_error",
    "raise_yr_type_error",
    "raise_yr_value_error",
]

Code = Union[ErrorCode, int]


class YRError(Exception):
    """The root of everything that ``yr`` raises on its own account.

    Args:
        code: what went wrong (``yr.err_type.ErrorCode`` or a plain integer). A string
            here is taken as the message, with code 3003.
        module_code: which part of the system says so.
        message: the text that ``str(e)`` gives.
        error_info: the error as the runtime reported it, if it did.
        cause: the exception that led to this one.
        stack_trace_infos: frames of remote code, when they are known.
    """

    def __init__(
        self,
        code: Code | str = ErrorCode.ERR_INNER_SYSTEM_ERROR,
        module_code: ModuleCode | int = ModuleCode.RUNTIME,
        message: str = "",
        error_info: ErrorInfo | None = None,
        cause: BaseException | None = None,
        stack_trace_infos: list[object] | None = None,
    ) -> None:
        if isinstance(code, str):
            message, code = code, ErrorCode.ERR_INNER_SYSTEM_ERROR
        super().__init__(message)
        self.code: Code = named(code) if type(code) is int else code
        self.module_code = module_code
        self.message = message
        self.error_info = error_info
        self.cause = cause
        self.stack_trace_infos = stack_trace_infos or []

    @classmethod
    def from_error_info(
        cls,
        info: ErrorInfo,
        message_prefix: str | None = None,
        cause: BaseException | None = None,
    ) -> YRError:
        """The exception for an error of the runtime.

        Its text is ``<prefix>, code: <C>, module code: <M>, msg: <text>``.
        """
        text = f"code: {number(info.error_code)}, module code: {number(info.module_code)}, msg: {info.msg}"
        if message_prefix:
            text = f"{message_prefix}, {text}"
        return cls(
            code=info.error_code,
            module_code=info.module_code,
            message=text,
            error_info=info,
            cause=cause,
            stack_trace_infos=info.stack_trace_infos,
        )

    def __str__(self) -> str:
        return self.message

    def __reduce__(self) -> tuple[Any, ...]:
        return _restore, (type(self), self.args, self.__dict__.copy())


class YRRuntimeError(YRError, RuntimeError):
    """The system could not do what it was asked to."""


class YRTimeoutError(YRRuntimeError, TimeoutError):
    """Something was not ready in time; ``except TimeoutError`` catches it."""


def direct_timeout(error: YRTimeoutError) -> Exception:
    """The form of a timeout when what was awaited is a direct call: ``concurrent.futures`` has its own before 3.11."""
    from concurrent import futures

    if isinstance(error, futures.TimeoutError):
        return error
    form: Any = type("YRTimeoutError", (YRTimeoutError, futures.TimeoutError), {"__module__": __name__})
    both: Exception = form(code=error.code, module_code=error.module_code, message=error.message)
    return both


class YRValueError(YRError, ValueError):
    """A value was refused, by the SDK or by the cluster."""


class YRTypeError(YRError, TypeError):
    """An argument of ``put`` or ``wait`` has the wrong type."""


class GetTimeoutError(YRTimeoutError):
    """An object was not ready in time."""


class KeyLostError(YRRuntimeError):
    """A replicated key may be lost with its nodes. Write it again, or call ``KVClient.accept_loss``."""


class KeyNotFoundError(YRRuntimeError):
    """A key does not exist. An unreachable node or a lost key raises another class."""


class KeyTimeoutError(KeyNotFoundError, YRTimeoutError):
    """A key that ``yr.kv_read`` has waited for does not exist."""

    def __reduce__(self) -> tuple[Any, ...]:
        # Releases before 0.6 lack this class, and their programs catch YRTimeoutError.
        return _restore, (YRTimeoutError, self.args, {**self.__dict__, "_is_missing_key": True})


class CancelError(YRError):
    """A stateless call was cancelled."""

    def __init__(self, task_id: str = "") -> None:
        super().__init__(message=f"stateless request has been cancelled: {task_id}")
        self.task_id = task_id


class YRequestError(YRRuntimeError):
    """A request to a function service failed."""

    def __init__(self, code: Code = 0, message: str = "", request_id: str = "") -> None:
        super().__init__(code=code, message=message)
        self.request_id = request_id

    def __str__(self) -> str:
        return f"failed to request, {self.request_id} code: {number(self.code)}, message: {self.message} "


class YRChannelError(YRError):
    """A channel of a compiled graph failed."""


class YRChannelTimeoutError(YRChannelError, TimeoutError):
    """A channel of a compiled graph had nothing to read, or no room, in time."""


class YRCgraphCapacityExceeded(YRError):
    """A compiled graph has too many executions in flight."""


class GeneratorFinished(Exception):
    """An asynchronous generator has no more items."""


class YRInvokeError(YRRuntimeError):
    """User code raised.

    Args:
        cause: what it raised, in this process's form.
        traceback_str: the worker's formatted traceback; this is what ``str(e)`` gives.

    What ``yr.get`` raises is the result of :meth:`origin_error`, so that
    ``except MyError`` works. Attributes that this class lacks are read from ``cause``.
    """

    _DEFAULTS: ClassVar[dict[str, Any]] = {
        "code": ErrorCode.ERR_USER_FUNCTION_EXCEPTION,
        "module_code": ModuleCode.RUNTIME,
        "stack_trace_infos": [],
    }

    __setattr__ = BaseException.__setattr__  # not the one of the cause's class, which may refuse

    def __init__(self, cause: BaseException | None = None, traceback_str: str = "") -> None:
        # Not through YRError.__init__: attributes set here would hide those of the cause.
        Exception.__init__(self, cause)
        self.cause = cause
        self.traceback_str = traceback_str

    def origin_error(self) -> YRInvokeError:
        """This error in a form that is also an instance of the cause's class.

        The class is named ``YRInvokeError(<cause's class>)``. A cause whose class says
        no more than ``YRInvokeError`` does (``Exception``, ``RuntimeError``, a
        ``YRError``), or that cannot be derived from, gives the error itself.
        """
        cause = self.cause
        if cause is None or not isinstance(cause, Exception):
            return self
        follow(cause, self)
        if isinstance(cause, YRError):
            return self
        origin = type(cause)
        if issubclass(YRInvokeError, origin):
            return self
        try:
            derived = _derive(origin)
            error: YRInvokeError = blank(derived, cause.args)
            YRInvokeError.__init__(error, cause, self.traceback_str)
        except Exception:  # a class that refuses: final, metaclass, __init_subclass__
            return self
        resemble(cause, error)
        follow(cause, error)
        return error

    def __str__(self) -> str:
        return self.traceback_str or str(self.cause)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__") or name in ("cause", "traceback_str"):
            raise AttributeError(name)
        cause = self.__dict__.get("cause")
        if cause is not None and hasattr(cause, name):
            return getattr(cause, name)
        if name in ("message", "error_info"):
            text = str(self)
            return (
                text
                if name == "message"
                else ErrorInfo(ErrorCode.ERR_USER_FUNCTION_EXCEPTION, ModuleCode.RUNTIME, text)
            )
        try:
            return YRInvokeError._DEFAULTS[name]
        except KeyError:
            raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}") from None

    def __reduce__(self) -> tuple[Any, ...]:
        return _restore_invoke_error, (portable(self.cause), self.traceback_str)

    def __copy__(self) -> YRInvokeError:
        return _restore_invoke_error(self.cause, self.traceback_str)

    def __deepcopy__(self, memo: dict[int, Any]) -> YRInvokeError:
        return self.__copy__()


def _restore(cls: type[YRError], args: tuple[Any, ...], state: dict[str, Any]) -> YRError:
    error: YRError = blank(KeyTimeoutError if state.get("_is_missing_key") else cls, args)
    error.__dict__.update(state)
    return error


def _restore_invoke_error(cause: BaseException | None, text: str) -> YRInvokeError:
    return YRInvokeError(cause, text).origin_error()


def _derive(origin: type[BaseException]) -> type[Any]:
    # The user's metaclass, if there is one, makes the class; ours is type.
    return types.new_class(
        f"YRInvokeError({origin.__name__})",
        (YRInvokeError, origin),
        exec_body=lambda ns: ns.update(__module__=YRInvokeError.__module__, __doc__=origin.__doc__),
    )


def info_of(error: YRError) -> ErrorInfo:
    """What the runtime reported, or the same words from the exception itself."""
    return error.error_info or ErrorInfo(error.code, error.module_code, error.message, error.stack_trace_infos)


def raise_yr_value_error(message: str) -> NoReturn:
    """Raise a ``YRValueError`` with this text."""
    raise YRValueError(message=message)


def raise_yr_type_error(message: str) -> NoReturn:
    """Raise a ``YRTypeError`` with this text."""
    raise YRTypeError(message=message)


def deal_with_yr_error(future: Future[Any], error: BaseException) -> None:
    """Give a future the exception that ``yr.get`` would raise for ``error``."""
    future.set_exception(error.origin_error() if isinstance(error, YRInvokeError) else error)


def deal_with_error(future: Future[Any], code: Code, message: str | bytes) -> None:
    """Give a future the exception for an error of the system, as ``yr.get`` would raise it."""
    text = message.encode() if isinstance(message, str) else message
    future.set_exception(remote_error(number(code), text, False))


def refusal(prefix: str, text: str) -> YRValueError:
    """The error for a request that breaks a rule of the interface: code 1001, ``<prefix>, ..., msg: <text>``."""
    error = YRValueError.from_error_info(ErrorInfo(ErrorCode.ERR_PARAM_INVALID, ModuleCode.RUNTIME, text), prefix)
    assert isinstance(error, YRValueError)
    return error


# --- what the core calls -------------------------------------------------------------------

_FORMAT = 1
# What an error may take of a frame's 16 MiB: bytes of the pickled cause, characters of the texts.
PICKLED_MAX = 4 << 20
TEXT_MAX = 512 << 10
SUMMARY_MAX = 4 << 10


def innermost(exc: BaseException) -> tuple[BaseException, str]:
    """What user code raised first, and the traceback text of all the calls that it came through."""
    text = _format(exc)
    if not isinstance(exc, YRInvokeError) or exc.cause is None:
        return exc, text
    if exc.traceback_str not in text:  # traceback formats some classes without their str()
        text = f"{exc.traceback_str}\n{text}"
    return exc.cause, text


def pack_user_exception(exc: BaseException) -> bytes:
    """Serialise what user code raised, for the caller's :func:`remote_error`.

    Called in the worker, inside or after the ``except`` block. An exception that came
    out of another call keeps its innermost cause, and its text grows by this worker's
    traceback. Of one that holds what cannot be pickled the rest travels. What is no ``Exception``
    (``SystemExit``) becomes ``RuntimeError("<Class>: <repr>")``. Text that is too long loses its middle.
    Never raises, whatever the exception's own methods do.
    """
    cause, text = innermost(exc)
    summary = f"{type(cause).__name__}: {_safe_repr(cause)}"
    pickled = b""
    if isinstance(cause, Exception):
        try:
            pickled = dump(cause)
            if len(pickled) > PICKLED_MAX:  # the class at least, so that ``except`` finds it
                pickled = dump(blank(type(cause), (_shortened(_safe_repr(cause), SUMMARY_MAX),)))
            pickled = with_substitute(pickled, cause)
        except Exception:
            pickled = b""  # the summary stands for it
    return pickle.dumps((_FORMAT, pickled, _shortened(summary, SUMMARY_MAX), _shortened(text, TEXT_MAX)), protocol=5)


def describe_user_exception(exc: BaseException) -> str:
    """What a caller in another language reads of an exception: a line with its class and text, then the traceback."""
    cause, text = innermost(exc)
    try:
        said = str(cause)
    except Exception:
        said = _safe_repr(cause)
    return f"{type(cause).__name__}: {_shortened(said, SUMMARY_MAX)}\n\n{_shortened(text, TEXT_MAX)}"


def remote_error(code: int, payload: bytes, serialized: bool, prefix: str = "failed to get object") -> Exception:
    """The exception to raise at the caller for an error that came over the wire.

    Args:
        code: the public error code.
        payload: what :func:`pack_user_exception` made if ``serialized``, else UTF-8 text.
        serialized: which of the two it is.
        prefix: what was being done, ``"failed to get object"`` and the like.

    Every call makes a new exception, so that tracebacks of several ``yr.get`` of one
    reference do not pile up in one object.
    """
    if serialized:
        return _unpack(bytes(payload)).origin_error()
    text = bytes(payload).decode("utf-8", "replace")
    if code == ErrorCode.ERR_USER_FUNCTION_EXCEPTION:  # from a worker of another language
        return YRInvokeError(RuntimeError(text), text)
    if code == ErrorCode.ERR_FINALIZED:
        return YRRuntimeError(code=code, message=text)
    if code == ErrorCode.ERR_RESOURCE_CONFIG_ERROR and text.startswith(_SCHEDULE):
        text = f"message: {text[len(_SCHEDULE) :]}"  # the word that programs look for
    info = ErrorInfo(named(code), _module(code), text)
    return _class_of(code, prefix).from_error_info(info, prefix)


_SCHEDULE = "schedule: "  # who says that something fits on no node


def summary_of(payload: bytes) -> str:
    """The class and text of what :func:`pack_user_exception` made, without loading the exception itself."""
    try:
        return str(pickle.loads(payload)[2])
    except Exception:
        return "its exception cannot be read"


def _unpack(payload: bytes) -> YRInvokeError:
    try:
        version, pickled, summary, text = pickle.loads(payload)
        if version != _FORMAT:
            raise ValueError(f"format {version}")
    except Exception as e:
        text = f"the remote exception cannot be read: {type(e).__name__}: {e}"
        return YRInvokeError(RuntimeError(text), text)
    cause: Exception = RuntimeError(summary)
    if pickled:
        try:
            loaded = pickle.loads(pickled)
            if isinstance(loaded, Exception):
                cause = loaded
        except Exception:
            pass  # its module is missing here, or its constructor refuses: the summary stands for it
    return YRInvokeError(cause, text)


def _format(exc: BaseException) -> str:
    try:
        return "".join(traceback.format_exception(type(exc), exc, exc.__traceback__))
    except Exception:  # its __str__, __notes__ or __getattr__ raised, or its chain is too deep
        head = "Traceback (most recent call last):\n"
        return f"{head}{''.join(traceback.format_tb(exc.__traceback__))}{type(exc).__name__}: {_safe_repr(exc)}\n"


def _shortened(text: str, limit: int) -> str:
    if len(text) <= limit:
        return text
    half = limit // 2
    return f"{text[:half]}\n... {len(text) - 2 * half} characters left out ...\n{text[-half:]}"


def _safe_repr(exc: BaseException) -> str:
    try:
        return repr(exc)
    except Exception as e:
        return f"<repr failed: {type(e).__name__}>"


_DEADLINE_EXCEEDED = 9010
_KEY_LOST = 422900
_TIMEOUTS = frozenset((int(ErrorCode.ERR_GET_OPERATION_FAILED), _DEADLINE_EXCEEDED))
_REFUSALS = frozenset(
    int(c)
    for c in (
        ErrorCode.ERR_PARAM_INVALID,
        ErrorCode.ERR_RESOURCE_CONFIG_ERROR,
        ErrorCode.ERR_INCORRECT_FUNCTION_USAGE,
        ErrorCode.ERR_INCORRECT_CREATE_USAGE,
        ErrorCode.ERR_INCORRECT_INVOKE_USAGE,
    )
)


def _class_of(code: int, prefix: str) -> type[YRError]:
    if prefix == "failed to init":
        return YRValueError
    if code == _KEY_LOST:
        return KeyLostError
    if code in _TIMEOUTS:
        return YRTimeoutError
    if code in _REFUSALS and prefix in ("failed to invoke instance", "failed to create instance"):
        return YRValueError
    return YRRuntimeError


def _module(code: int) -> ModuleCode:
    return ModuleCode.DATASYSTEM if 4200 <= code < 4300 else ModuleCode.RUNTIME
