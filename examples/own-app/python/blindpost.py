"""Runs `blindpost agent --json` as a child process, and makes calls to it.

Copy this file into your project. docs/spec/backend.md lists the methods and the events.
"""

import asyncio
import itertools
import json
import os
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, Self


class BlindpostError(Exception):
    """A call has failed. `reason` is a word such as "queue_full"."""

    def __init__(self, message: str, data: dict[str, Any]) -> None:
        super().__init__(message)
        self.data = data
        self.reason: str = data["reason"]


def will_flags(after: float, body: dict[str, Any]) -> list[str]:
    """Returns the flags for a will, which the phones get once the child has had no connection for `after` seconds.

    A start without them withdraws the will. If it is not in force, `next` returns a warning with the reason "no_will".
    """
    # Escapes would count for the limit of 1 KiB. With fsdecode, the child gets UTF-8 in any locale.
    encoded = json.dumps(body, ensure_ascii=False, allow_nan=False).encode()
    return ["--will-after", f"{after}s", "--will-body", os.fsdecode(encoded)]


class Blindpost:
    """The child process. Any thread may make calls, but a forked process may not."""

    def __init__(self, *flags: str, program: str = "blindpost") -> None:
        """Starts the child with flags such as "--relay", URL, "--state", FILE."""
        command = [program, "agent", "--json", *flags]
        self._child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self._child.stdin and self._child.stdout
        self._requests = self._child.stdin
        self._responses = self._child.stdout
        self._ids = itertools.count(1)
        self._waiting: dict[int, Future[Any]] = {}
        self._unclaimed: list[Future[Any]] = []  # the responses to next that no caller has taken, oldest first
        self._has_ended = False
        self._lock = threading.Lock()
        self._pid = os.getpid()
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._release_pipe)
        threading.Thread(target=self._read, daemon=True).start()

    def call(self, method: str, **params: Any) -> Any:
        """Returns the result of a call, or raises BlindpostError.

        If a `next` is interrupted, the following one returns its event.
        """
        self._refuse_forked_process()
        if method != "next":
            return self._begin(method, params).result()
        for response in self._fetch(params):
            response.exception()  # this only waits
            if event := self._claim(response):
                return event
        return None

    async def call_async(self, method: str, **params: Any) -> Any:
        """Is `call` for asyncio. A cancelled `next` loses no event, and any other cancelled call still takes effect."""
        self._refuse_forked_process()
        if method != "next":
            return await asyncio.wrap_future(self._begin(method, params))
        for response in self._fetch(params):
            with suppress(BlindpostError):  # _fetch raises it, if it is this call's own
                await asyncio.wrap_future(response)
            if event := self._claim(response):
                return event
        return None

    def close(self) -> None:
        """Ends the child. Sends that still wait get five seconds."""
        if os.getpid() != self._pid:
            return
        self._begin("next", {"timeout": 0})  # this ends a waiting next, which would take those seconds too
        with self._lock, suppress(OSError):
            self._requests.close()
        self._child.wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _refuse_forked_process(self) -> None:
        if os.getpid() != self._pid:  # the parent would get the response
            raise RuntimeError("a forked process must leave the calls to the process that has started Blindpost")

    def _release_pipe(self) -> None:
        """Runs in a forked process, whose copy of the pipe would keep the child alive."""
        if not self._requests.closed:
            with open(os.devnull, "wb") as null:
                os.dup2(null.fileno(), self._requests.fileno(), inheritable=False)

    def _fetch(self, params: dict[str, Any]) -> Iterator[Future[Any]]:
        """Yields the responses that may have the event for a next: those of earlier calls, and then its own.

        Ctrl-C interrupts a next, but the child does not learn of that, and answers it with the following event.
        So an event belongs to the first caller that claims it, whichever request has fetched it.
        """
        earlier = [] if self._is_stopped() else self._unclaimed.copy()
        if not all(response.done() for response in earlier):
            earlier.append(self._begin("next", {"timeout": 0}))  # this ends the one that waits
        yield from earlier
        own = self._begin("next", params)
        yield own
        own.result()  # only this failure is the caller's

    def _claim(self, response: Future[Any]) -> Any:
        """Returns the event of a finished next, or None if it has none or another caller has taken it."""
        event = None if response.exception() else response.result()
        try:
            self._unclaimed.remove(response)
        except ValueError:
            return None
        return event

    def _is_stopped(self) -> bool:
        return self._has_ended or self._requests.closed

    def _begin(self, method: str, params: dict[str, Any]) -> Future[Any]:
        response: Future[Any] = Future()
        response.set_running_or_notify_cancel()  # otherwise asyncio could cancel it, and _settle would fail
        with self._lock:
            if self._is_stopped():
                response.set_exception(_stopped())
                return response
            call_id = next(self._ids)
            line = json.dumps({"jsonrpc": "2.0", "id": call_id, "method": method, "params": params}, allow_nan=False)
            self._waiting[call_id] = response
            with suppress(OSError):  # the child has ended, so _read fails the call
                self._requests.write(line.encode() + b"\n")
                if method == "next":
                    self._unclaimed.append(response)
                self._requests.flush()
        return response

    def _read(self) -> None:
        try:
            for line in self._responses:
                if line.endswith(b"\n"):  # a child that is killed can leave half a line
                    self._settle(json.loads(line, parse_int=_parse_int))
        finally:
            self._responses.close()
            with self._lock:
                self._has_ended = True
            for response in self._waiting.values():
                response.set_exception(_stopped())

    def _settle(self, reply: dict[str, Any]) -> None:
        response = self._waiting.pop(reply["id"])
        if "error" in reply:
            response.set_exception(BlindpostError(reply["error"]["message"], reply["error"]["data"]))
        else:
            response.set_result(reply["result"])


def _stopped() -> BlindpostError:
    return BlindpostError("blindpost agent has ended", {"reason": "stopped"})


def _parse_int(digits: str) -> float:
    """Python refuses an integer of over 4,300 digits, so one message could stop the program at every start."""
    return int(digits) if len(digits) <= 4300 else float(digits)
