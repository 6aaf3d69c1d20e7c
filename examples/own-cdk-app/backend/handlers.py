"""The product's Lambda functions. docs/relay/aws-hosting.md describes the requests that they send to the relay."""

import base64
import gzip
import json
import os
import time
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import boto3

type Json = dict[str, Any]

PLANS = ("basic", "pro")  # `blindpost aws verify` briefly admits a device with another label
# The relay and its queue can read a notice, so these texts say nothing private.
REASONS = {
    "payment": "Your payment has failed. Update your card to go on using the device.",
    "abuse": "It has broken our terms of use. Please contact our support.",
}
MAX_CASE = 50  # characters, so that the notice always fits into a push
functions = boto3.client("lambda")
devices = boto3.resource("dynamodb").Table(os.environ["DEVICES"])


def call(**request: object) -> Json:
    """Invokes Control or Reader. After an error, the whole request can be repeated."""
    response = functions.invoke(FunctionName=os.environ["RELAY_API"], Payload=json.dumps(request))
    reply: Json = json.load(response["Payload"])
    if "FunctionError" in response:
        raise RuntimeError(f"{reply.get('errorType')}: {reply.get('errorMessage')}")
    return reply


def call_for(device_id: str, **request: object) -> Json | None:
    """Returns the result for one id, or None if the relay stores nothing under it."""
    result: Json = call(ids=[device_id], **request)["results"][0]
    if result.get("code") == "unknown_id":
        return None
    if "code" in result:
        raise RuntimeError(f"{result['code']}: {result['error']}")
    return result


def fleet(prefix: str = "") -> Iterator[Json]:
    """Yields each customer's device whose id begins with prefix, and that has ever connected."""
    after: str | None = ""
    while after is not None:
        page = call(do="list", prefix=prefix, after=after)
        yield from (device for device in page["results"] if device.get("label") in PLANS and "generation" in device)
        after = page.get("next")


def store(device: Json, rank: str, **values: str | int) -> None:
    """Updates the device's row, unless the row has a higher value in the attribute rank."""
    with suppress(devices.meta.client.exceptions.ConditionalCheckFailedException):
        devices.update_item(
            # A device that is erased and comes back has another generation, whose total begins at 0.
            Key={"id": device["id"], "generation": device["generation"]},
            UpdateExpression="SET " + ", ".join(f"{name} = :{name}" for name in values),
            ConditionExpression=f"attribute_not_exists({rank}) OR {rank} <= :{rank}",
            ExpressionAttributeValues={f":{name}": value for name, value in values.items()},
        )


def store_total(device: Json) -> None:
    """Keeps the highest total, because the relay can report a lower one. An invoice bills its growth."""
    store(device, "messages_total", messages_total=device.get("messages_total", 0), plan_name=device.get("label", ""))


def sign_up(event: Json, _context: object) -> Json:
    """Admits a device, or changes its plan. Invoke it once you have checked who the customer is."""
    if event["plan"] not in PLANS:
        raise ValueError(f"the plan must be one of {PLANS}")
    call_for(event["id"], do="admit", label=event["plan"])
    return {"relay": os.environ["RELAY_URL"]}


def follow(event: Json, _context: object) -> None:
    """Stores which devices are online. An event can be late or repeated, so it is only a reason to ask the relay."""
    batch = json.loads(gzip.decompress(base64.b64decode(event["awslogs"]["data"])))
    if batch["messageType"] != "DATA_MESSAGE":  # CloudWatch Logs tests the subscription
        return
    asked_at = time.time_ns()  # a slower invocation must not store an older answer
    for group in {json.loads(line["message"])["group"] for line in batch["logEvents"]}:
        for device in fleet(group):
            is_online = any(peer["connections"] for peer in device.get("who", [])[:1])  # the others are its phones
            store(device, "asked_at", asked_at=asked_at, is_online=is_online)


def bill(_event: object, _context: object) -> None:
    """Stores each device's total of messages."""
    for device in fleet():
        store_total(device)


def suspend(event: Json, _context: object) -> Json:
    """Suspends a device, and tells its phones why. A repeat rings only those that have not had the notice of this case."""
    device_id, case = event["id"], event["case"]
    # Checked first, so that no customer is suspended with a notice that cannot be sent.
    if event["reason"] not in REASONS:
        raise ValueError(f"the reason must be one of {tuple(REASONS)}")
    if not isinstance(case, str) or not 0 < len(case) <= MAX_CASE:
        raise ValueError(f"the case must be a text of 1 to {MAX_CASE} characters, such as an invoice's number")
    # Without the id, a phone that has two suspended devices would hear of only one.
    notice = {"id": case, "title": "Your device is suspended", "text": REASONS[event["reason"]], "data": device_id}
    if not call_for(device_id, do="suspend"):
        raise ValueError("the id must be that of a device that has signed up")
    phones = call_for(device_id, do="notify", notice=notice) or {}
    return {
        "status": "suspended",
        "accepted": phones.get("count", 0),  # by a push service; nobody knows whether a person has seen it
        "pending": phones.get("pending", 0),
        "no_push": phones.get("no_push", 0),
        "rate_limited": phones.get("rate_limited", 0),
    }


def erase(event: Json, _context: object) -> Json:
    """Erases a device from the relay. Its rows in our own table stay for the last invoice."""
    device = call_for(event["id"], do="show")
    if device and "generation" in device:
        store_total(device)  # the relay deletes the total too
    return {"status": "erased" if call_for(event["id"], do="forget") else "already erased"}
