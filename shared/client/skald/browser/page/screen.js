// The screen of the phone. What an agent sends becomes text here, and never markup.

import { statusNote } from "./held.js";
import { Phone } from "./phone.js";
import { openVault } from "./vault.js";

const STATUS = {
  unpaired: "Not paired.",
  pending: "Waiting for the agent. Compare the digits, and say yes there.",
  connecting: "Connecting to the relay.",
  online: "Connected.",
  alone: "Connected, but the agent is away. The relay keeps what you send.",
  asleep: "Asleep. The relay keeps what the agent sends, end-to-end encrypted.",
  out: "This pairing has ended. Unpair, and pair again.",
};
const DEMO_GONE = "The demo agent has gone: it ends with the relay's process. Unpair, and pair again.";

const $ = (id) => document.getElementById(id);
const warn = (words) => ($("warning").textContent = words);

// A screen reader repeats a text that is set again, so set leaves an equal one alone.
function set(id, words) {
  if ($(id).textContent !== words) $(id).textContent = words;
}

// list makes the children of an element follow items. Those that stay keep their place and focus.
function list(id, items, keyOf, fill) {
  const missing = new Map(items.map((item) => [String(keyOf(item)), item]));
  for (const child of [...$(id).children]) {
    if (!missing.delete(child.dataset.key)) child.remove();
  }
  for (const [key, item] of missing) {
    const child = $(`${id}-item`).content.firstElementChild.cloneNode(true);
    child.dataset.key = key;
    fill(item, (selector) => child.querySelector(selector), child);
    $(id).append(child);
  }
  if (missing.size > 0) $(id).scrollTop = $(id).scrollHeight;
}

// act makes a handler for something that the person does.
const act = (work) => async (event) => {
  event.preventDefault();
  warn("");
  try {
    await work();
  } catch (error) {
    warn(error.message);
  }
};

function draw(phone) {
  const { state, status } = phone;
  document.body.dataset.status = status;
  set("status", status === "alone" && state.demo ? DEMO_GONE : STATUS[status]);
  set("digits", phone.session?.digits ?? "");
  set("sleep", status === "asleep" ? "Wake" : "Sleep");
  set("others", state?.others ? `Other open questions: ${state.others}. A Skald app can answer them.` : "");
  $("unpaired").hidden = Boolean(state);
  $("paired").hidden = !state;
  $("chat").hidden = Boolean(state?.demo);
  $("answers").disabled = status !== "online" && status !== "alone";
  list("log", state?.log ?? [], (entry) => entry.n, (entry, part, whole) => {
    const time = new Date(entry.at).toLocaleTimeString();
    whole.classList.toggle("mine", Boolean(entry.mine));
    part("p").textContent = entry.text;
    part("small").textContent = entry.mine ? `You, ${time}` : `${time} · the relay saw ${entry.sealed}`;
  });
  state?.log.forEach((entry, i) => {
    const note = $("log").children[i].querySelector(".note"), words = statusNote(entry);
    if (note.textContent !== words) note.textContent = words;
  });
  list("approvals", state?.approvals ?? [], JSON.stringify, (request, part) => {
    part("h2").textContent = request.summary;
    part("pre").textContent = [request.tool_name, JSON.stringify(request.arguments, null, 2)].join(" ");
    part(".approve").onclick = act(() => phone.decide(request, "approved"));
    part(".reject").onclick = act(() => phone.decide(request, "rejected"));
  });
}

async function run() {
  await crypto.subtle.generateKey("Ed25519", false, ["sign"]); // fails in a browser that is too old
  const phone = new Phone(await openVault(), { draw: () => draw(phone), warn });
  const pair = (line, demo) => act(async () => {
    $("unpaired").disabled = true;
    try {
      if (!(await phone.pair(await line(), demo))) return;
      $("line").value = "";
      $("status").focus();
    } finally {
      $("unpaired").disabled = false;
    }
  });
  $("demo").onclick = pair(async () => {
    const answer = await fetch("pairing", { method: "POST" }).catch(() => null);
    if (!answer?.ok) throw new Error(answer ? await answer.text() : "The relay does not answer. Is it still running?");
    return answer.text();
  }, true);
  $("own").onsubmit = pair(() => $("line").value, false);
  $("sleep").onclick = act(() => (phone.status === "asleep" ? phone.wake() : phone.sleep()));
  $("forget").onclick = act(() => phone.forget());
  $("chat").onsubmit = act(async () => {
    const { value } = $("words");
    $("words").value = "";
    if (!(await phone.say(value))) $("words").value ||= value;
  });
  if (!(await phone.start())) draw(phone); // a new pairing replaces a record that cannot be read
  await new Promise(() => {}); // keeps the lock until the tab closes
}

// Two tabs with one state could use a nonce twice, so the second waits for the first to close.
try {
  await navigator.locks.request("phone", { ifAvailable: true }, (lock) => lock && run());
  set("status", "This phone is open in another tab. Close that tab to go on here.");
  await navigator.locks.request("phone", run);
} catch (error) {
  warn(`The phone cannot start (${error.message}). It needs a browser with Ed25519, X25519 and IndexedDB.`);
}
