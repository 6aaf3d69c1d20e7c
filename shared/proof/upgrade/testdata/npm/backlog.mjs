// Pairs with the released package, and closes. After a line of input it connects, and prints each message.

import "fake-indexeddb/auto";
import { once } from "node:events";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, indexedDBStore } from "released";
import Socket from "ws";

const client = new Client({
  store: indexedDBStore("app"),
  WebSocket: Socket,
  onMessage: ({ text }) => console.log(text),
});
await client.pair(process.argv[2]);
while (client.status !== "connected") await sleep(10);
await client.close();
console.log("Closed.");
await once(process.stdin, "data");
await client.connect();
