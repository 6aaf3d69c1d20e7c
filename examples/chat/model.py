"""A made-up model. Put the streaming call of a real one here."""

import asyncio
from collections.abc import AsyncIterator


async def generate(prompt: str) -> AsyncIterator[str]:
    """Emits 30 tokens a second, for eight seconds."""
    for token in [f"You asked: {prompt}", *[" la"] * 240, " The end."]:
        yield token
        await asyncio.sleep(1 / 30)
