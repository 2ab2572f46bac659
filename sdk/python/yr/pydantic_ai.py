"""Makes a Pydantic AI agent durable: in a task, its model requests and tool calls are steps.

    agent = Agent("openai:gpt-5", name="support", capabilities=[Durability()])

This module needs the package pydantic-ai-slim, 2.84 or later. See docs/agents.md.
"""

from __future__ import annotations

import contextvars
import functools
from collections.abc import AsyncIterable, Awaitable, Callable, Mapping
from typing import Any

from yr import tasks
from yr._workloads.tasks.data import errors
from yr._workloads.tasks.steps import operations, plain_steps
from yr.exception import YRValueError

try:
    from pydantic_ai import (
        DeferredToolRequests,
        DeferredToolResults,
        RunContext,
        ToolDenied,
        UnexpectedModelBehavior,
        messages,
    )
    from pydantic_ai.durable_exec import (
        NON_RETRYABLE_ERRORS,
        BaseDurabilityCapability,
        DurabilityEngineSpec,
        JournalCallableOperationBackend,
        ModelRequestId,
        RoleBasedOperationConfig,
        ToolsetCallToolId,
        conversation_id_from_run_id,
    )
except ImportError as e:
    raise ImportError("yr.pydantic_ai needs Python 3.11 and: pip install 'pydantic-ai-slim>=2.84'") from e

__all__ = ["Durability"]

_StepOptions = Mapping[str, Any]

# The run's latest model request and the calls that it has caused. Empty once one of its tools has returned.
_latest_turn: contextvars.ContextVar[list[operations.Operation]] = contextvars.ContextVar("yr_agent_turn")
_REJECTIONS = ("model_retry", "validation_error")  # kinds of a tool's recorded outcome


class Durability(BaseDurabilityCapability[Any]):
    """The capability that makes an agent durable. Outside of a task the agent runs as it does without it.

    A tool's ``metadata={"yr": {...}}`` overrides ``tool_step``. If a run fails because the model's last answer was
    unusable, a retry asks the model again, unless a tool of that answer has returned. Such a failure of a delegate is
    in the default ``no_retry`` of the tool's step, so only ``Run.retry`` repeats it.

    Args:
        stream: emit the model's text to the task's stream, as items ``{"type": "text", "text": ...}``.
        approvals: ask for the approval of tool calls through the task's stream and events. With ``False`` they are left
            to the agent's other capabilities, or to its output type.
        model_step: ``retries``, ``backoff``, ``timeout`` and ``no_retry`` of model requests, as for ``yr.step``.
        tool_step: the same for tool calls.
        options: ``name``, ``models`` and ``event_stream_handler``, as for all durability capabilities of Pydantic AI.
    """

    engine_spec = DurabilityEngineSpec(
        engine_name="yr",
        durable_unit_noun="step",
        durable_container_noun="task",
        unsupported_runtime_toolset_kinds=frozenset({"function", "mcp", "dynamic"}),
        cancellation_error_types=(tasks.Cancelled, tasks.TimedOut),
        control_flow_error_types=(errors.Halt,),
        tool_config_key="yr",
        toolset_lifecycles={"function": "enter-always", "mcp": "enter-in-durable-unit", "dynamic": "enter-never"},
    )

    def __init__(
        self,
        *,
        stream: bool = False,
        approvals: bool = True,
        model_step: _StepOptions | None = None,
        tool_step: _StepOptions | None = None,
        **options: Any,
    ) -> None:
        if stream and options.setdefault("event_stream_handler", _emit_text) is not _emit_text:
            text = "give stream=True, or an event_stream_handler that calls yr.tasks.emit, but not both"
            raise YRValueError(errors.INVALID, message=text)
        super().__init__(**options)
        self._asks_for_approvals = approvals
        self._step_options = RoleBasedOperationConfig(
            model=_checked(model_step),
            tool=_checked(tool_step),
            event=_checked(None),
            capability=_checked(None),
            resolve_tool=functools.partial(_tool_options, tool_step or {}),
        )

    @property
    def in_durable_context(self) -> bool:
        """Whether the calling code is that of a task, and its steps are recorded."""
        return operations.are_recorded()

    def get_durable_operation_backend(self) -> _Backend:
        """Return the object that runs the agent's operations as steps."""
        return _Backend(agent_name=self.name, default_model_id=self.default_model_id, config=self._step_options)

    def get_default_run_id(self) -> str | None:
        """Return an ID that a replay gets again."""
        return str(tasks.uuid()) if self.in_durable_context else None

    def get_default_conversation_id(self, run_id: str) -> str | None:
        """Return an ID that a replay gets again."""
        return conversation_id_from_run_id(run_id) if self.in_durable_context else None

    async def durable_sleep(self, seconds: float) -> None:
        """Wait without a worker."""
        await tasks.sleep(seconds)

    async def wrap_run(self, ctx: RunContext[Any], *, handler: Callable[[], Awaitable[Any]]) -> Any:
        """Have a retry ask the model again if the run fails because of its last answer."""
        turn: list[operations.Operation] = []
        token = _latest_turn.set(turn)
        try:
            return await super().wrap_run(ctx, handler=handler)
        except UnexpectedModelBehavior as e:
            for operation in turn:
                operation.repeat_after(e)
            raise
        finally:
            _latest_turn.reset(token)

    async def wrap_tool_execute(self, ctx: RunContext[Any], *, call: Any, **rest: Any) -> Any:
        """Report the tools of a delegate that share one key."""
        if self.in_durable_context:
            return await super().wrap_tool_execute(ctx, call=call, **rest)
        with plain_steps.running(f"tool {call.tool_name}"):
            return await super().wrap_tool_execute(ctx, call=call, **rest)

    async def wrap_output_process(self, ctx: RunContext[Any], *, output_context: Any, output: Any, handler: Any) -> Any:
        """Make an output function a step, if the steps that it calls then keep their records."""
        if not (output_context.has_function and operations.may_nest()) or ctx.partial_output:
            return await handler(output)
        operation = _operation(f"{self.name}__output", [ctx], runs_tool=True)
        return await operation.run(lambda: handler(output), {})

    async def handle_deferred_tool_calls(
        self, ctx: RunContext[Any], *, requests: DeferredToolRequests
    ) -> DeferredToolResults | None:
        """Emit an item for each call that needs approval, and sleep until each has its event."""
        if not (self._asks_for_approvals and requests.approvals):
            return None
        if not self.in_durable_context:
            operations.warn_inside_step(
                f"NestedStep: agent {self.name} runs inside of a step, where it cannot wait for an approval."
                " Declare the task with nested_steps=True."
            )
            return None
        # Models reuse the IDs of calls, and an approval that is sent twice must not approve a later call.
        calls = {f"approval-{tasks.uuid().hex}": call for call in requests.approvals}
        for event, call in calls.items():
            operations.emit_once(
                {"type": "approval", "event": event, "tool": call.tool_name, "args": call.args_as_dict()}
            )
        results = DeferredToolResults()
        for event, call in calls.items():
            answer = await tasks.wait_for(event)
            results.approvals[call.tool_call_id] = ToolDenied(answer) if isinstance(answer, str) else answer is True
            operations.emit_once({"type": "decision", "event": event, "approved": answer is True})
        return results


def _checked(given: _StepOptions | None) -> _StepOptions:
    options: dict[str, Any] = {"no_retry": NON_RETRYABLE_ERRORS, **(given or {})}
    if unknown := set(options) - {"retries", "backoff", "timeout", "no_retry"}:
        text = f"an agent's steps take retries, backoff, timeout and no_retry, and not {', '.join(sorted(unknown))}"
        raise YRValueError(errors.INVALID, message=text)
    tasks.step(**options)  # checks the values
    return options


def _tool_options(defaults: _StepOptions, _: object, tool: Any, name: str) -> Any:
    """Return a tool's options with those of its metadata; ``False`` if the tool is no step."""
    own = (tool.tool_def.metadata or {}).get("yr") if tool else None
    if own is False:
        return False
    return _checked({**defaults, **own} if isinstance(own, Mapping) else defaults)


class _Backend(JournalCallableOperationBackend[_StepOptions]):
    async def execute(
        self,
        *,
        operation_id: object,
        name: str,
        body: Callable[[], Awaitable[object]],
        cache_key: tuple[object, ...],
        config: _StepOptions,
    ) -> object:
        contexts = [part for part in cache_key if isinstance(part, RunContext)]
        runs_tool = isinstance(operation_id, ToolsetCallToolId)
        operation, turn = _operation(name, contexts, runs_tool), _latest_turn.get([])
        operation.opens_client = getattr(operation_id, "toolset_kind", "") == "mcp"
        result = await operation.run(body, config)
        if isinstance(operation_id, ModelRequestId):
            turn[:] = [operation]
        elif runs_tool and getattr(result, "kind", "") not in _REJECTIONS:
            turn.clear()  # another answer could repeat the tool's effect
        return result


def _operation(name: str, contexts: list[RunContext[Any]], runs_tool: bool) -> operations.Operation:
    # Messages hold fresh IDs and times, so an operation is known by its place in its run.
    place = [(ctx.run_id, ctx.run_step, ctx.tool_call_id, ctx.prompt) for ctx in contexts]
    operation = operations.Operation(__name__, name, place)
    if runs_tool:
        warning = (
            f"ChangedArgument: ctx.deps changed during step {name}, and a replay does not change it. Declare the tool"
            " with durable=False and put its effects into steps, or keep the value in a database."
        )
        operation.watched = [ctx.deps for ctx in contexts], warning
    if turn := _latest_turn.get(None):
        turn.append(operation)
    return operation


async def _emit_text(_: RunContext[Any], events: AsyncIterable[messages.AgentStreamEvent]) -> None:
    async for event in events:
        text = ""
        if isinstance(event, messages.PartStartEvent) and isinstance(event.part, messages.TextPart):
            text = event.part.content
        elif isinstance(event, messages.PartDeltaEvent) and isinstance(event.delta, messages.TextPartDelta):
            text = event.delta.content_delta
        if text:
            tasks.emit({"type": "text", "text": text})
