// The phone's end of the app. With a bundler, import from "blindpost-client".
import { Client, indexedDBStore } from "./node_modules/blindpost-client/client/index.js";

const WITHDRAWN = new Error("The question was withdrawn.");

const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const form = document.forms[0];
const input = /** @type {HTMLInputElement} */ (form.elements[0]);

let withdrawQuestion = () => {};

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
    await client.send("answer", { text: answer }).catch(note);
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
addEventListener("focus", () => client.connect().catch(note)); // this takes the pairing back from another window
await client.connect().catch(note);
