"""Pairs phones at the terminal, one after another. An app of your own has a screen for that."""

import asyncio
import threading
from concurrent.futures import Future
from typing import Any

from blindpost import Blindpost, BlindpostError


class Pairing:
    """Asks the person in tasks of its own, so that an open prompt does not stop the chat."""

    def __init__(self, relay: Blindpost) -> None:
        self._relay = relay
        self._terminal = asyncio.Lock()
        self._asking: dict[str, asyncio.Task[None]] = {}  # by phone

    async def show_code(self) -> None:
        pairing = await self._relay.call_async("pair")
        print("Pairing code:", pairing["code"])

    def ask(self, event: dict[str, Any]) -> None:
        """Handles the event `pairing`, which repeats after a reconnect."""
        if event["phone"] not in self._asking:
            self._asking[event["phone"]] = asyncio.create_task(self._take_turn(event))

    async def _take_turn(self, event: dict[str, Any]) -> None:
        try:
            async with self._terminal:
                await self._decide(event)
                await self.show_code()
        except BlindpostError as error:  # such as an outage
            print("Pairing:", error)
        finally:
            del self._asking[event["phone"]]

    async def _decide(self, event: dict[str, Any]) -> None:
        if event["approved"] or await _confirm(f"Does the phone show {event['digits']}? (y/n)"):
            await self._relay.call_async("approve", phone=event["phone"], digits=event["digits"])
            print("Paired:", event["phone"])
        else:
            await self._relay.call_async("revoke", phone=event["phone"])


async def _confirm(question: str) -> bool:
    """With asyncio.to_thread and input, Ctrl-C could not end the program until the person has answered."""
    line: Future[bytes] = Future()
    line.set_running_or_notify_cancel()

    def read() -> None:
        with open(0, "rb", buffering=0, closefd=False) as terminal:
            line.set_result(terminal.readline())

    print(question)
    threading.Thread(target=read, daemon=True).start()
    return (await asyncio.wrap_future(line)).strip() == b"y"
