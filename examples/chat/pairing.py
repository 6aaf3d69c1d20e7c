"""Pairs phones at the terminal, one after another. An app of your own has a screen for that."""

import asyncio
import threading
from concurrent.futures import Future
from typing import Any

from blindpost import Blindpost, BlindpostError


async def show_code(relay: Blindpost) -> None:
    pairing = await relay.call_async("pair")
    print("Pairing code:", pairing["code"])


async def decide(relay: Blindpost, event: dict[str, Any]) -> None:
    """Handles the event `pairing`, and shows a code for a further phone."""
    try:
        if event["approved"] or await _confirm(f"Does the phone show {event['digits']}? (y/n)"):
            await relay.call_async("approve", phone=event["phone"], digits=event["digits"])
            print("Paired:", event["phone"])
        else:
            await relay.call_async("revoke", phone=event["phone"])
        await show_code(relay)
    except BlindpostError as error:  # such as an outage, which must not end the answers to other phones
        print("Pairing:", error)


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
