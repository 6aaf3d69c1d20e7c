// The phone's end of the app. With a bundler, import from "blindpost-client".
import { Client, indexedDBStore } from "./node_modules/blindpost-client/client/index.js";
import { addMessage, clearBoard, readBoard, removeQuestion, watchBoard } from "./board.js";

/** @import { OperatorNotice } from "./node_modules/blindpost-client/client/index.js" */

const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const form = document.forms[0];
const input = /** @type {HTMLInputElement} */ (form.elements[0]);

/** The id of the question whose answer is on its way. */
let answering = "";

/** @param {unknown} text */
function note(text) {
  element("note").textContent = String(text);
}

const client = new Client({
  store: indexedDBStore("own-app"),
  operatorNotices: true, // sw.js shows them
  onError: note,
  onChange() {
    element("status").textContent = client.isComputerOnline ? "The computer is online." : `This phone is ${client.status}.`;
    element("digits").textContent = client.digits ?? "";
    render().catch(note); // a frozen tab hears of no change of the board
  },
  // Messages come one at a time. If this waited for the person's answer, a will would wait behind the question.
  onMessage: addMessage,
});

async function render() {
  const { questions, absence, notices } = await readBoard();
  element("absence").textContent = absence;
  element("operator").hidden = notices.length === 0;
  element("notices").replaceChildren(...notices.map(itemOf));
  const { id = "", text = "" } = questions.at(0) ?? {};
  if (form.dataset.question !== id) form.reset();
  form.dataset.question = id;
  form.hidden = !id || id === answering;
  element("question").textContent = text;
}

/** @param {OperatorNotice} notice Anybody who runs the relay can choose its words, so they are only ever text. */
function itemOf({ operatorTitle, operatorText }) {
  const item = document.createElement("li");
  item.textContent = operatorTitle ? `${operatorTitle}: ${operatorText}` : operatorText;
  return item;
}

/** The question comes back if the answer will never arrive. */
async function answer() {
  answering = String(form.dataset.question);
  form.hidden = true;
  try {
    await client.send("answer", { text: input.value }).catch((error) => {
      if (error.code !== "unconfirmed") throw error; // otherwise the next connect sends it
    });
    await removeQuestion(answering);
  } finally {
    answering = "";
    await render();
  }
}

async function unpair() {
  await client.unpair();
  await clearBoard();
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
  await unpair();
  await client.pair(code);
}

element("push").onclick = () => turnOnPush().catch(note);
element("unpair").onclick = () => unpair().catch(note);
form.onsubmit = (event) => {
  event.preventDefault();
  answer().catch(note);
};
watchBoard(() => render().catch(note));
addEventListener("hashchange", () => location.reload());
await pairFromLink().catch(note);
addEventListener("focus", () => client.connect().catch(note)); // this takes the pairing back from another window
await client.connect().catch(note);
