"""The computer's end of a small app, in Python. docs/relay/clients.md says how to run it."""

import sys
from urllib.parse import quote

from blindpost import Blindpost, BlindpostError, will_flags
from page import serve_page

WILL = will_flags(after=180, body={"text": "The computer is offline."})


def ask(relay: Blindpost, phone: str, text: str) -> None:
    try:
        relay.call("send", phone=phone, kind="question", body={"text": text})
    except BlindpostError as error:  # such as a full mailbox
        print("Not sent:", error)


def main(relay: Blindpost) -> None:
    print("This computer is", relay.call("status")["computer"])
    code = relay.call("pair")["code"]
    print(f"Open {serve_page()}#{quote(code)}")
    while True:
        event = relay.call("next")
        if event["type"] == "pairing":
            if event["approved"] or input(f"Does the page show {event['digits']}? (y/n) ") == "y":
                relay.call("approve", phone=event["phone"], digits=event["digits"])
                ask(relay, event["phone"], "Tea or coffee?")
            else:
                relay.call("revoke", phone=event["phone"])
        elif event["type"] == "message":
            if event["kind"] == "answer":
                print(f"Answer: {event['body'].get('text')!r}")
                ask(relay, event["phone"], "Anything else?")
            relay.call("ack", id=event["id"])  # until now, a crash repeats the message
        elif event["type"] == "disconnected":
            print(event["text"])
        elif event["type"] == "warning":
            print(f"Warning {event['reason']}: {event['text']}")


try:
    with Blindpost(*WILL, *sys.argv[1:]) as child:
        main(child)
except BlindpostError as error:
    sys.exit(str(error))
except KeyboardInterrupt:
    pass
