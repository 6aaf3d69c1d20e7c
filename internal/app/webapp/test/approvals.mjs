// Passkeys and several approvals, from the commands to Chromium's virtual authenticator and back: make test-cards

import assert from "node:assert/strict";
import { test } from "node:test";
import { computer, HOST_NAME, startPhone, startRelay, tls } from "./app-rig.mjs";
import { pushService } from "./push-service.mjs";

const DIGITS = /\d{5}(?: \d{5}){5}/;

/** Runs in the page. It lets the test play changed code, through globalThis.tamper. */
function wrapCredentials() {
  let pending;
  globalThis.isPending = () => pending !== undefined && !pending.signal?.aborted;
  for (const name of ["create", "get"]) {
    const real = navigator.credentials[name].bind(navigator.credentials);
    navigator.credentials[name] = async (options) => {
      globalThis.isInTap = globalThis.event?.type === "click";
      const { tamper } = globalThis;
      globalThis.tamper = undefined;
      if (globalThis.isPending()) throw new DOMException("A request is already pending.", "OperationError");
      pending = options;
      try {
        globalThis.lastResult = await (tamper?.(options.publicKey) ?? real(options));
        return globalThis.lastResult;
      } finally {
        if (pending === options) pending = undefined;
      }
    };
    globalThis.real = { ...globalThis.real, [name]: real };
  }
}

/** Pairs a browser that has an authenticator with a screen lock. */
async function pairPhone(t, phone, laptop, relay, name) {
  const pairing = await laptop.invite("--name", name, "--public-url", relay.url.replace("127.0.0.1", HOST_NAME));
  const tab = await phone.open(pairing.link, wrapCredentials);
  await tab.pair(pairing);
  await tab.addAuthenticator();
  // The computer has the app's features once it has sent a card.
  const ask = laptop.run("ask", "--phone", name, "Ready?");
  await tab.approve("Ready?");
  assert.equal(await ask.status(), 0, ask.output());
  return { ...tab, name };
}

/** Makes a passkey, and returns the command while it waits for y or n. */
async function enrol(laptop, tab) {
  const add = laptop.run("phones", "add-passkey", tab.name);
  await tab.approve("Add a passkey?");
  await tab.shows("#outcome-digits", await add.says(DIGITS));
  await add.says(/y or n/);
  return add;
}

const service = await pushService(tls);

await test("passkeys and approvals", async (t) => {
  t.after(service.close);
  const relay = await startRelay(t, "--messages-per-minute", "0");
  const laptop = computer(t, relay.url, "laptop");
  const phones = [await startPhone(t, "chromium", service), await startPhone(t, "chromium", service)];
  const ann = await pairPhone(t, phones[0], laptop, relay, "ann");
  const bob = await pairPhone(t, phones[1], laptop, relay, "bob");

  await t.test("a yes waits for another phone, also after a reload", async () => {
    const ask = laptop.run("ask", "--json", "--approvals", "2", "Fail over?");
    await ann.home();
    await ann.shows(".waiting .term", "2 phones");
    await ann.openRequest("Fail over?");
    await ann.shows(".request .term", "2 phones");
    await ann.shows(".terms", "2 phones must say yes");
    await ann.press(".yes");
    await ann.shows("#outcome-label", "Waiting for another phone");
    await ann.page.reload();
    await ann.shows("#outcome-label", "Waiting for another phone");
    await ann.ready("#reject-instead");
    await ann.inspect("approvals-waiting");
    await ann.home();
    await ann.shows(".undecided", "You said yes to “Fail over?”");
    await ann.inspect("approvals-inbox");
    await ann.press(".undecided button");
    await bob.approve("Fail over?");
    assert.equal(await ask.status(), 0);
    assert.deepEqual(JSON.parse(await ask.says(/^\{.*\}$/m)).approved_by, ["ann", "bob"]);
    for (const tab of [ann, bob]) await tab.shows("#outcome-label", "Approved");
    await ann.home();
    await ann.shows(".ending", "Approved: “Fail over?”");
    await ann.inspect("approvals-ending");
    await ann.press(".ending button");
    await ann.lacks(".ending");
  });

  await t.test("a phone that waits is told how the request has ended", async () => {
    const endings = [
      ["Other no?", 1, "Rejected", async () => (await bob.openRequest("Other no?"), bob.press(".request .no"))],
      ["Own no?", 1, "Rejected", () => ann.press("#reject-instead")],
      ["Withdrawn?", 130, "Not approved", (ask) => ask.interrupt()],
    ];
    for (const [title, status, label, end] of endings) {
      const ask = laptop.run("ask", "--approvals", "2", title);
      await ann.approve(title);
      await ann.shows("#outcome-label", "Waiting for another phone");
      await end(ask);
      assert.equal(await ask.status(), status, ask.output());
      await ann.shows("#outcome-label", label);
      await ann.lacks("#reject-instead");
    }
    await ann.home();
    assert.deepEqual(await ann.texts(".ending b"), ["Rejected", "Not approved"]);
    await bob.openHistory();
    await bob.shows(".missed .term", "2 phones");
  });

  await t.test("a passkey is pinned only for the whole host, and after a yes at the computer", async () => {
    const add = laptop.run("phones", "add-passkey", "ann");
    await ann.openRequest("Add a passkey?");
    await ann.ready(".yes");
    await ann.inspect("passkey-add");
    await ann.page.evaluate(() => (globalThis.tamper = (options) => void (options.rp.id = location.hostname.replace(/^\w+\./, ""))));
    await ann.press(".yes");
    await add.says(/not for the app's whole host name/);
    await ann.shows("#returned", "Not counted");
    await ann.press(".yes");
    await ann.shows("#outcome-digits", await add.says(DIGITS));
    await ann.inspect("passkey-digits");
    await ann.home();
    await ann.press(".undecided button");
    await add.says(/y or n/);
    add.type("y");
    assert.equal(await add.status(), 0, add.output());
    await ann.shows("#outcome-label", "Passkey added");
    for (const [tab, words] of [[ann, "Passkey enrolled"], [bob, "No passkey"]]) {
      await tab.openComputer();
      await tab.shows("#computer-passkey", words);
    }

    // The tests below show that this attempt has left the pinned passkey usable.
    const again = await enrol(laptop, ann);
    again.type("n");
    assert.equal(await again.status(), 1);
    await ann.shows("#outcome-label", "Passkey not added");
  });

  await t.test("a failed prompt leaves the request open, and a phone without a passkey can only reject", async () => {
    const ask = laptop.run("ask", "--verify", "--detail", "DROP TABLE orders;", "Drop the table?");
    await bob.openRequest("Drop the table?");
    await bob.shows(".problem", "has no passkey");
    await bob.ready(".request .no");
    assert.equal((await bob.texts(".yes[aria-disabled=true]")).length, 1);
    await bob.inspect("passkey-missing");
    await ann.page.evaluate(() => (globalThis.tamper = () => Promise.reject(new DOMException("", "NotAllowedError"))));
    await ann.approve("Drop the table?");
    await ann.shows(".problem", "Nothing was sent. The prompt was cancelled");
    await ann.ready(".yes");
    await ann.inspect("passkey-cancelled");
    await ann.press(".yes");
    assert.equal(await ask.status(), 0, ask.output());
    assert.ok(await ann.page.evaluate(() => globalThis.isInTap), "Safari needs the prompt to begin within the tap");
  });

  await t.test("a prompt that hides the app still answers its request, although another one is open", async (t) => {
    // Only in WebKit would the other request lead to the inbox.
    await ann.page.evaluate(() => void Object.defineProperty(navigator, "userAgent", { value: "AppleWebKit/605.1.15", configurable: true }));
    t.after(() => ann.page.evaluate(() => delete navigator.userAgent));
    const ask = laptop.run("ask", "--verify", "Behind the prompt?");
    await ann.page.evaluate(() => {
      const unlocked = new Promise((resolve) => (globalThis.unlock = resolve));
      globalThis.tamper = (publicKey) => unlocked.then(() => globalThis.real.get({ publicKey }));
    });
    await ann.approve("Behind the prompt?");
    await phones[0].lock(ann);
    const other = laptop.run("ask", "Meanwhile?");
    await ann.page.bringToFront();
    await ann.shows("#count", "2 waiting");
    await ann.page.evaluate(() => globalThis.unlock());
    assert.equal(await ask.status(), 0, ask.output());
    await ann.shows("#outcome-label", "Approved");
    await ann.approve("Meanwhile?");
    assert.equal(await other.status(), 0, other.output());
  });

  await t.test("a prompt that never settles is aborted, and blocks no button", async () => {
    const ask = (title) => laptop.run("ask", "--verify", title);
    const hang = () => ann.page.evaluate(() => (globalThis.tamper = () => new Promise((resolve) => (globalThis.settle = resolve))));
    const prompting = async (title) => {
      await hang();
      await ann.approve(title);
      assert.equal(await ann.page.evaluate(() => globalThis.isPending()), true);
    };
    const rejected = ask("Reject it?");
    await prompting("Reject it?");
    await ann.press(".request .no");
    assert.equal(await rejected.status(), 1);

    const doubted = ask("Doubt it?");
    await prompting("Doubt it?");
    await ann.press(".explain");
    await ann.page.type(".reason", "take a snapshot first");
    assert.equal(await ann.page.evaluate(() => globalThis.isPending()), false, "typing ends the prompt, whose yes would drop the text");
    await ann.press(".request .no");
    assert.equal(await doubted.status(), 1);
    assert.match(doubted.output(), /take a snapshot first/);

    const withdrawn = ask("Withdraw it?");
    await prompting("Withdraw it?");
    withdrawn.interrupt();
    await ann.shows("#outcome-label", "Withdrawn");
    assert.equal(await ann.page.evaluate(() => globalThis.isPending()), false);

    // The browser ignores the abort of a card that the person has left, and answers later.
    const left = ask("Leave it?");
    await prompting("Leave it?");
    await ann.home();
    await ann.page.evaluate(() => globalThis.settle(globalThis.lastResult));
    await prompting("Leave it?");
    assert.deepEqual(await ann.texts("#returned"), []);
    await ann.press(".yes");
    assert.equal(await left.status(), 0, left.output());

    const again = laptop.run("ask", "--verify", "--detail", "DROP TABLE orders;", "Drop the table?");
    await ann.approve("Drop the table?");
    assert.equal(await again.status(), 0, again.output());
  });

  const forgeries = {
    // The last result is the assertion that has just approved a request with the same body.
    "a replay": [/another request or answer/, () => {
      const { lastResult } = globalThis;
      globalThis.tamper = () => lastResult;
    }],
    "another body": [/another request or answer/, () => (globalThis.tamper = (options) => {
      const challenge = new TextDecoder().decode(options.challenge);
      options.challenge = new TextEncoder().encode(challenge.replace(/43:[\w-]{43}4:true/, `43:${"A".repeat(43)}4:true`));
    })],
    "another key": [/not made by this phone's passkey/, () => (globalThis.tamper = async (options) => {
      const user = { id: Uint8Array.of(1), name: "thief", displayName: "thief" };
      const { rawId } = await globalThis.real.create({ publicKey: { challenge: options.challenge, rp: { name: "thief" }, user, pubKeyCredParams: [] } });
      return globalThis.real.get({ publicKey: { ...options, allowCredentials: [{ type: "public-key", id: rawId }] } });
    })],
    "a missing verification": [/has not verified its user/, () => (globalThis.tamper = (options) => void (options.userVerification = "discouraged"))],
  };
  for (const [name, [reason, plant]] of Object.entries(forgeries)) {
    await t.test(`${name} is refused, and the real passkey still approves`, async () => {
      const ask = laptop.run("ask", "--verify", "--detail", "DROP TABLE orders;", "Drop the table?");
      await ann.shows("#outcome-label", "Approved");
      await ann.page.evaluate(plant);
      await ann.approve("Drop the table?");
      await ask.says(reason);
      await ann.shows("#returned", "Not counted");
      await ann.press(".yes");
      assert.equal(await ask.status(), 0, ask.output());
    });
  }

  await t.test("two passkeys approve together", async () => {
    const add = await enrol(laptop, bob);
    add.type("y");
    assert.equal(await add.status(), 0, add.output());
    const run = laptop.run("run", "--ask", "--verify", "--approvals", "2", "--on", "failure", "--", "echo", "it has run");
    await bob.home();
    await bob.shows(".waiting .terms-list", "Passkey2 phones");
    await bob.inspect("passkey-row");
    await bob.approve("Run echo?");
    await bob.shows("#outcome-label", "Waiting for another phone");
    await ann.approve("Run echo?");
    await run.says(/it has run/);
    await ann.openHistory();
    await ann.shows(".answered", "Passkey added");
    await ann.shows(".answered .term", "Passkey");
    await ann.inspect("passkey-history");
    await Promise.all([ann.close(), bob.close()]);
  });
});
