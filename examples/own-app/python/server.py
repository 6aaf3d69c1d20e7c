"""The same app in a web server, for phones that backend.py has paired. docs/relay/backend-recipes.md says how to run it."""

import atexit
import os
import threading
from contextlib import suppress

from blindpost import Blindpost, BlindpostError
from flask import Flask, request

app = Flask(__name__)
relay = Blindpost("--relay", os.environ["RELAY"], "--state", os.environ["STATE"])
atexit.register(relay.close)  # this frees the state at once for the next worker


@app.post("/ask")  # a server that others can reach must authenticate its callers
def ask() -> dict[str, int]:
    phones = [phone["phone"] for phone in relay.call("status")["phones"] if phone["approved"]]
    for phone in phones:
        relay.call("send", phone=phone, kind="question", body={"text": request.form["text"]})
    return {"asked": len(phones)}


def receive() -> None:
    with suppress(BlindpostError):  # the child has ended, and has printed the cause if that was an error
        while event := relay.call("next"):
            if event["type"] == "message":
                if event["kind"] == "answer":
                    print(f"Answer: {event['body'].get('text')!r}", flush=True)
                relay.call("ack", id=event["id"])
            elif event["type"] in ("disconnected", "warning"):
                print(event["text"], flush=True)


threading.Thread(target=receive, daemon=True).start()
