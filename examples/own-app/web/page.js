// The phone's end of the app. With a bundler, import from "blindpost-client".
import { Client, indexedDBStore } from "./node_modules/blindpost-client/client/index.js";

const SEND_PATIENCE = 4000; // milliseconds; a hidden page's timers can be a second late
const WITHDRAWN = new Error("The question was withdrawn.");

const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const form = document.forms[0];
const input = /** @type {HTMLInputElement} */ (form.elements[0]);

/** @type {Promise<unknown>} The latest send. The earlier ones have settled before it. */
let sending = Promise.resolve();
let withdrawQuestion = () => {};
let visibilityChanges = 0;

/** @param {unknown} text */
function note(text) {
  element("note").textContent = String(text);
}

const client = new Client({
  store: indexedDBStore("own-app"),
  onError(error) {
    if (error.cause !== WITHDRAWN) note(error);
  },
  onChange() {
    element("status").textContent = client.isComputerOnline ? "The computer is online." : `This phone is ${client.status}.`;
    element("digits").textContent = client.digits ?? "";
    // Another tab may answer meanwhile. If none does, the next connect delivers the question again.
    if (["closed", "replaced", "unpaired"].includes(client.status)) withdrawQuestion();
  },
  // The question stays in the store until this returns, so it is still there after a reload.
  async onMessage({ kind, text }) {
    if (kind !== "question") return;
    const answer = await ask(String(text));
    sending = client.send("answer", { text: answer }).catch(note);
    await sending;
  },
});

/**
 * @param {string} question
 * @returns {Promise<string>}
 */
function ask(question) {
  if (element("question").textContent !== question) form.reset();
  element("question").textContent = question;
  form.hidden = false;
  return new Promise((resolve, reject) => {
    withdrawQuestion = () => {
      form.hidden = true;
      reject(WITHDRAWN);
    };
    form.onsubmit = (event) => {
      event.preventDefault();
      form.hidden = true;
      resolve(input.value);
      form.reset();
    };
  });
}

async function turnOnPush() {
  if (!client.pushKey) throw new Error("The phone must be connected to a relay that has Web Push.");
  await Notification.requestPermission();
  await navigator.serviceWorker.register("sw.js", { type: "module" });
  const { pushManager } = await navigator.serviceWorker.ready;
  const earlier = await pushManager.getSubscription();
  await earlier?.unsubscribe(); // it may have ended, or belong to another relay
  const subscription = await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: client.pushKey });
  await client.setPushSubscription(subscription.toJSON());
  note("Notifications are on. You can close this page.");
}

/** A connected page acknowledges each message, and the relay then sends no push. So a hidden page closes. */
async function followVisibility() {
  const change = ++visibilityChanges;
  if (!document.hidden) {
    await client.connect();
    return;
  }
  await Promise.race([sending, new Promise((resolve) => setTimeout(resolve, SEND_PATIENCE))]);
  if (change === visibilityChanges) await client.close();
}

async function pairFromLink() {
  const code = decodeURIComponent(location.hash.slice(1));
  history.replaceState(null, "", location.pathname); // a code works only once
  if (!code) return;
  const isPaired = await client.connect();
  if (isPaired && !confirm("Replace the current pairing?")) return;
  await client.unpair();
  await client.pair(code);
}

element("push").onclick = () => turnOnPush().catch(note);
element("unpair").onclick = () => client.unpair().catch(note);
addEventListener("hashchange", () => location.reload());
await pairFromLink().catch(note);
document.addEventListener("visibilitychange", () => followVisibility().catch(note));
addEventListener("focus", () => followVisibility().catch(note)); // of two windows, both can be visible
await followVisibility().catch(note);
