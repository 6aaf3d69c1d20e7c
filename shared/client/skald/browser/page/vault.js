// What the phone keeps: one record in IndexedDB, sealed with a key that no script can export.
// The seed, the counters and the messages are in that record, so they change together.

import { hex, random, text, unhex, utf8 } from "./bytes.js";

const STORE = "phone", RECORD = "state", ARRIVED = "blindpost-arrived:";

export async function openVault() {
  const db = await new Promise((resolve, reject) => {
    const request = indexedDB.open("blindpost", 1);
    request.onupgradeneeded = () => request.result.createObjectStore(STORE);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
  const commit = (work) => new Promise((resolve, reject) => {
    const transaction = db.transaction(STORE, "readwrite", { durability: "strict" });
    const request = work(transaction.objectStore(STORE));
    transaction.oncomplete = () => resolve(request.result);
    transaction.onabort = () => reject(transaction.error);
  });
  const key = await crypto.subtle.generateKey({ name: "AES-GCM", length: 256 }, false, ["encrypt", "decrypt"]);
  return {
    async load() {
      const record = await commit((store) => store.get(RECORD));
      if (!record) return null;
      return JSON.parse(text(await crypto.subtle.decrypt({ name: "AES-GCM", iv: record.iv }, record.key, record.sealed)));
    },
    async save(state) {
      const iv = random(12);
      const sealed = await crypto.subtle.encrypt({ name: "AES-GCM", iv }, key, utf8(JSON.stringify(state)));
      await commit((store) => store.put({ key, iv, sealed }, RECORD));
    },
    clear: () => commit((store) => store.delete(RECORD)),

    // The browser answers pings at once, and a relay without acknowledgements then forgets the message.
    // So its messages wait for their turn in localStorage, which writes at once. They are still sealed.
    hold(nonce, ciphertext) {
      try {
        localStorage.setItem(ARRIVED + hex(nonce), hex(ciphertext));
      } catch {} // without room it waits in memory alone
    },
    release: (nonce) => localStorage.removeItem(ARRIVED + hex(nonce)),
    // Nonces count up, so this is the order in which they were sent.
    held: () => Object.keys(localStorage).filter((name) => name.startsWith(ARRIVED)).sort()
      .map((name) => [unhex(name.slice(ARRIVED.length)), unhex(localStorage.getItem(name))]),
  };
}
