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


def erase(event: Json, _context: object) -> Json:
    """Erases a device from the relay. Its rows in our own table stay for the last invoice."""
    device = call_for(event["id"], do="show")
    if device and "generation" in device:
        store_total(device)  # the relay deletes the total too
    return {"status": "erased" if call_for(event["id"], do="forget") else "already erased"}
