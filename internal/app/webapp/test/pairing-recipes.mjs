// Runs both ends of the two recipes that pair a phone without a terminal. backends.mjs imports it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { forgetState, newPhone, pairPhone, recipe, startChild, startPython } from "./backend-rig.mjs";
import { startLocalStack } from "./npm-rig.mjs";
import { until } from "./rig.mjs";

const INVITE = "Invite a further phone";
const LOCALLY = "Pair a device without a screen";
const functionOf = (heading) => new Function(`return ${recipe(heading, "js")}`)();

/** Returns the digits of the phones that the device has, with a question mark after those that wait. */
async function phonesOf(t, relay) {
  const { phones } = await startChild(t, relay).call("status");
  return phones.map(({ digits, approved }) => digits + (approved ? "" : "?")).sort();
}

test("the recipe's invitation admits the phone whose digits the owner sees, and no other", async (t) => {
  forgetState();
  const stack = await startLocalStack(t, "127.0.0.1:1");
  const owner = await pairPhone(t, stack.url);
  const device = startPython(t, stack.url, `${recipe(INVITE, "python")}
print("ready")
while (event := relay.call("next")).get("kind") != "stop":
    handle_invitation(relay, event, "${owner.phone}")
    if event["type"] == "pairing":  # each reconnect repeats it
        handle_invitation(relay, event, "${owner.phone}")
    if event["type"] == "message":
        relay.call("ack", id=event["id"])
        print("handled", event["kind"])
relay.call("ack", id=event["id"])`);
  await device.says(/ready/);

  const handleInvitation = functionOf(INVITE);
  const guest = newPhone(t);
  const nextMessage = async () => (await until(() => owner.received, (all) => all.length > 0)).shift();
  // The owner always looks at the guest's screen, whichever phone has used the code.
  async function invite(phone) {
    await owner.client.sendLive("invite");
    let pairing;
    const screen = {
      showQRCode: (code) => (pairing = phone.client.pair(code)),
      confirm: (question) => question === `Does the new phone show ${guest.client.digits}?`,
    };
    await handleInvitation(owner.client, await nextMessage(), screen);
    await pairing;
    const request = await nextMessage();
    await handleInvitation(owner.client, request, screen);
    return request;
  }

  const { phone } = await invite(newPhone(t));
  await owner.client.send("guest_rejected", { phone });
  await owner.client.send("guest_approved");
  await device.says(/handled guest_rejected\n[^]*Invitation: .*\nhandled guest_approved/);
  await invite(guest);
  await until(() => guest.client.isComputerOnline, Boolean);

  await guest.client.sendLive("invite");
  await guest.client.send("guest_rejected", { phone: owner.phone });
  await guest.client.send("stop");
  assert.equal(await device.status(), 0, device.output());
  assert.deepEqual([owner.received, guest.received], [[], []]);
  assert.deepEqual(await phonesOf(t, stack.url), [owner.client.digits, guest.client.digits].sort());
});

/** Starts the recipe's device, whose standard input and output are the local channel. */
async function startDevice(t, readLine) {
  forgetState();
  const stack = await startLocalStack(t, "127.0.0.1:1");
  const device = startPython(t, stack.url, `${recipe(LOCALLY, "python")}\n${readLine}\npair_locally(relay, read_line, print)`);
  let read = 0;
  const nextLine = async () => (await until(() => device.stdout().split("\n"), (lines) => lines.length > read + 1))[read++];
  return { stack, device, nextLine };
}

test("the recipe pairs a device without a screen over a local channel", async (t) => {
  const { stack, device, nextLine } = await startDevice(t, "read_line = input");
  const { client } = newPhone(t);
  await functionOf(LOCALLY)(client, nextLine, device.type);
  assert.equal(await device.status(), 0, device.output());
  await until(() => client.status, (status) => status === "connected");
  assert.deepEqual(await phonesOf(t, stack.url), [client.digits]);
});

test("the recipe's device refuses other keys than those of the phone on the local channel", async (t) => {
  const { stack, device, nextLine } = await startDevice(t, `
def read_line():  # once the relay has reported the keys, the recipe's pauses would only slow the test
    while not relay.call("status")["phones"]: time.sleep(0.01)
    time.sleep = lambda _: None
    return input()`);
  const { client } = newPhone(t);
  // If the relay substitutes its own keys, the two ends compute different digits.
  const otherDigits = (digits) => digits.replace(/\d/, (digit) => (Number(digit) + 1) % 10);
  await assert.rejects(functionOf(LOCALLY)(client, nextLine, (digits) => device.type(otherDigits(digits))), /has refused this phone/);
  assert.equal(client.status, "unpaired");
  assert.equal(await device.status(), 0, device.output());
  assert.deepEqual(await phonesOf(t, stack.url), []);
});
