// The phone's end of the app. With a bundler, import from "blindpost-client".
import { Client, indexedDBStore } from "./node_modules/blindpost-client/client/index.js";

const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const form = document.forms[0];
const input = /** @type {HTMLInputElement} */ (form.elements[0]);

/** @param {unknown} text */
function note(text) {
  element("note").textContent = String(text);
}

const client = new Client({
  store: indexedDBStore("own-app"),
  onError: note,
  onChange() {
    element("status").textContent = client.isComputerOnline ? "The computer is online." : `This phone is ${client.status}.`;
    element("digits").textContent = client.digits ?? "";
  },
  // The question stays in the store until this returns, so it is still there after a reload.
  async onMessage({ kind, text }) {
    if (kind !== "question") return;
    const answer = await ask(String(text));
    await client.send("answer", { text: answer }).catch(note);
  },
});

/**
 * @param {string} question
 * @returns {Promise<string>}
 */
function ask(question) {
  element("question").textContent = question;
  form.reset();
  form.hidden = false;
  return new Promise((resolve) => {
    form.onsubmit = (event) => {
      event.preventDefault();
      form.hidden = true;
      resolve(input.value);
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

async function start() {
  const code = decodeURIComponent(location.hash.slice(1));
  history.replaceState(null, "", location.pathname); // a code works only once
  const isPaired = await client.connect();
  if (!code || (isPaired && !confirm("Replace the current pairing?"))) return;
  await client.unpair();
  await client.pair(code);
}

element("push").onclick = () => turnOnPush().catch(note);
element("unpair").onclick = () => client.unpair().catch(note);
addEventListener("hashchange", () => location.reload());
start().catch(note);
