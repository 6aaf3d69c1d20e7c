// The screen of what has happened: notifications, answers with their fates, and requests that have
// ended without one. With a source, it lists only that source's notifications.

import { BLOCKS, bodyOf } from "../cards/index.js";
import { drawMarkdownNotification } from "../cards/markdown.js";
import { drawPicture } from "../cards/picture.js";
import { entryKey } from "../notifications/attention.js";
import { $, button, contentTop, follow, foreignText, h, icon, linkedText, linkTo, part, savePosition, setText } from "../platform/dom.js";
import { decisionOf, describeAnswer, describeEnd } from "../record/outcomes.js";
import { fateOf, saidYes } from "../record/record.js";
import { beginning, shownOf } from "../record/retention.js";
import { forSearch, visible } from "../text/characters.js";
import { dayOf, timeOf } from "../text/times.js";
import { joinNames, Origins } from "./origins.js";
import { termsElement } from "./requirements.js";
import { isNotification } from "./source-rows.js";
import { titleText } from "./titles.js";

/** @import { Block, Body, Option } from "../cards/index.js" */
/** @import { Computer } from "../computer/computer.js" */
/** @import { Badge } from "../record/outcomes.js" */
/** @import { Entry, Missed } from "../record/record.js" */
/** @import { Route } from "./navigation.js" */

/**
 * @typedef {object} Item
 * @property {string} id
 * @property {number} at
 * @property {Computer} computer
 * @property {string} [source]
 * @property {Entry} [entry]
 * @property {string} [version] The item is drawn anew when this changes.
 * @property {() => unknown[]} words What a search looks at, beside the computer's name, which can change.
 * @property {(names: string[]) => HTMLElement} make It takes the names of its origin.
 */

const PAGE = 50;
/** In UTF-16 units. The rest of a longer answer takes a tap. */
const MAX_REPLY = 4000;

/** @type {WeakMap<object, string>} The words of entries, because a search runs again with each redraw. */
const searchable = new WeakMap();

/** @param {string} [address] */
function linkElement(address = "") {
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (!url || !["https:", "http:"].includes(url.protocol)) return undefined;
  // The host is in its ASCII form, in which another script cannot imitate it.
  return Object.assign(linkTo(url, `Open ${url.host}`), { className: "link" });
}

/**
 * @param {string[]} names
 * @param {number} at
 * @param {Badge | false} badge
 * @param {HTMLElement} [symbol]
 */
function metaElement(names, at, badge, symbol) {
  const origin = joinNames(names);
  return h("p", { className: "meta" },
    h("span", {}, ...origin, origin.length > 0 && " · ", h("time", {}, timeOf(at))),
    badge && h("span", { className: `badge ${badge.tone ?? ""}` }, symbol, badge.label));
}

/** @type {(names: string[], missed: Missed) => HTMLElement} */
const missedElement = (names, missed) => h("li", { className: "missed" },
  metaElement(names, missed.at, describeEnd(missed.why)),
  h("p", { className: "text" }, missed.text ? foreignText(missed.text) : "A request"),
  termsElement(missed.terms));

/**
 * Draws a block that may have lost its end. Its counts of lines, also those of folds, would differ from the card's.
 * @param {Block} block
 */
function drawWithoutCounts(block) {
  const element = BLOCKS[block.type].draw({ ...block, computed: false });
  for (const remark of element.querySelectorAll(".remark")) remark.remove();
  return element;
}

/** @type {(entry: Entry, body: Body) => Option[]} The option that the answer has chosen. Any other would look as if it was granted. */
const grantedBy = (entry, { options = [] }) => options.filter(({ label }) => saidYes(entry) && label === entry.answer);

/** @type {(options: Option[]) => string} */
const listed = (options) => options.map(({ label, detail }) => `• ${detail ? `${label}: ${detail}` : label}`).join("\n");

/** @type {(entry: Entry, body: Body) => string[]} What the card asked and offered, beyond the title that the entry has. */
const askedBy = (entry, { title, choices = [], questions = [] }) => [
  title === entry.text ? "" : title,
  listed(choices.map((label) => ({ label }))),
  ...questions.flatMap(({ header = "", text, options = [] }) => [header, text === title ? "" : text, listed(options)]),
].filter(Boolean);

/**
 * "What was shown" draws these blocks and the search reads them, so the search finds whatever is drawn.
 * @param {Entry} entry
 * @param {Body} body
 * @returns {Block[]} What the card showed beyond the title that the entry has.
 */
const shownBlocks = (entry, body) => [
  ...askedBy(entry, body).map((text) => ({ type: "text", text })),
  ...body.blocks ?? [],
  ...grantedBy(entry, body).map(({ label, detail }) => ({ type: "code", label, text: detail })),
];

/** @type {(block: Block) => unknown[]} */
const wordsOf = ({ label, text, lines = [] }) => [label, text, ...lines.map(({ parts }) => parts.join(""))];

/**
 * A card can have thousands of lines, so it is drawn only when it is opened.
 * @param {Entry} entry
 * @param {Body} body
 * @param {boolean} isCut
 */
function shownElement(entry, body, isCut) {
  const blocks = shownBlocks(entry, body);
  if (blocks.length === 0) return undefined;
  /** @type {(block: Block) => HTMLElement} */
  const draw = (block) => (isCut ? drawWithoutCounts(block) : BLOCKS[block.type].draw(block));
  const details = h("details", { className: "shown" }, h("summary", {}, "What was shown"));
  const caution = isCut && h("p", { className: "caution" }, "The request was longer. The history keeps only its beginning.");
  details.addEventListener("toggle", () => details.append(h("div", { className: "body" }, caution, ...blocks.map(draw))), { once: true });
  return details;
}

/**
 * @param {string} className
 * @param {string} text
 * @param {string | undefined} rest It is drawn after a tap.
 * @param {(text: string) => HTMLElement} draw
 * @returns {HTMLElement[]}
 */
function foldedText(className, text, rest, draw) {
  const body = h("div", { className, tabIndex: -1 }, draw(rest ? `${text}…` : text));
  const all = button("Show all", "quiet all", () => {
    body.replaceChildren(draw(text + rest));
    body.focus({ preventScroll: true });
    all.remove();
  });
  return rest ? [body, all] : [body];
}

/** @type {(entry: Entry) => HTMLElement[]} */
function replyElements({ answer }) {
  if (!answer) return [];
  const start = beginning(answer, MAX_REPLY);
  return foldedText("reply", start, answer.slice(start.length), foreignText);
}

/** @type {(names: string[], entry: Entry) => HTMLElement} */
function answerElement(names, entry) {
  const fate = describeAnswer(entry);
  const shown = shownOf(entry);
  const body = shown && bodyOf(shown.request);
  const decision = decisionOf(entry);
  const symbol = icon(saidYes(entry) ? "yes" : "no");
  return h("li", { className: "answered" },
    metaElement(names, entry.at, fate, decision ? undefined : symbol),
    h("p", { className: "text" }, ...titleText(entry.text, body)),
    termsElement(body),
    ...replyElements(entry),
    decision ? h("p", { className: "note" }, h("b", { className: "decision" }, decision), ` ${fate.note}`) : undefined,
    shown && body && shownElement(entry, body, shown.cut));
}

/**
 * @param {Computer} computer
 * @param {Entry} entry
 * @param {string[]} names
 */
function notificationElement(computer, entry, names) {
  const { title, text, rest, priority, format } = entry;
  const draw = format === "markdown" ? drawMarkdownNotification : linkedText;
  return h("li", { className: priority === "low" ? "notification low" : "notification" },
    metaElement(names, entry.at, priority === "high" && { label: "High priority", tone: "bad" }),
    title && title !== computer.state.name ? h("p", { className: "title" }, linkedText(title)) : undefined,
    ...foldedText("text", text, rest, draw),
    Boolean(entry.pictureKey) && drawPicture({ picture: entry.picture }, "Picture"), linkElement(entry.url));
}

/**
 * @param {Computer} computer
 * @param {Entry} entry
 * @returns {Item}
 */
function entryItem(computer, entry) {
  const item = { id: entryKey(computer, entry), at: entry.at, computer, source: entry.source, entry };
  if (isNotification(entry)) {
    return { ...item, words: () => [entry.source, entry.title, entry.text + (entry.rest ?? ""), entry.url], make: (names) => notificationElement(computer, entry, names) };
  }
  const words = () => {
    const shown = shownOf(entry);
    const body = shown && bodyOf(shown.request);
    const ofCard = body ? [body.source, ...shownBlocks(entry, body).flatMap(wordsOf)] : [];
    return [entry.text, entry.answer, entry.verdict, describeAnswer(entry).label, ...ofCard];
  };
  return { ...item, version: `${fateOf(entry)} ${entry.outcome}`, words, make: (names) => answerElement(names, entry) };
}

/**
 * @param {Computer} computer
 * @param {string} [source]
 * @returns {Item[]}
 */
function itemsOf(computer, source) {
  const { log, missed = [] } = computer.state;
  if (source !== undefined) {
    return log.filter((entry) => isNotification(entry) && (entry.source ?? "") === source).map((entry) => entryItem(computer, entry));
  }
  return [
    ...log.map((entry) => entryItem(computer, entry)),
    ...missed.map((each) => ({
      id: `${computer.agent}:${each.key}`,
      at: each.at,
      computer,
      source: each.source,
      version: each.why,
      words: () => [each.source, each.text, describeEnd(each.why).label],
      make: (/** @type {string[]} */ names) => missedElement(names, each),
    })),
  ];
}

/**
 * @param {Item[]} items
 * @param {string} query
 */
function matching(items, query) {
  const terms = forSearch(query).split(/\s+/).filter(Boolean);
  if (terms.length === 0) return items;
  return items.filter((item) => {
    const words = searchable.get(item.entry ?? item) ?? forSearch(item.words().join("\n"));
    searchable.set(item.entry ?? item, words);
    const name = forSearch(item.computer.state.name);
    return terms.every((term) => words.includes(term) || name.includes(term));
  });
}

/** One visit to the screen. */
export class HistoryScreen {
  #route;
  #limit = PAGE;
  /** @type {Item[]} All that match the search, also those that are not drawn yet. */
  #found = [];
  /** @type {Map<string, HTMLElement>} By the item's id. */
  #drawn = new Map();
  /** @type {Set<string>} Items that were unread during this visit. They keep their mark until it ends. */
  #fresh = new Set();
  /** @type {Set<string>} Items that this visit has marked as read. The record may not say so yet. */
  #marked = new Set();
  #hasRevealed = false;
  /** @type {Set<string>} The items of the last drawing, whether or not they match the search. */
  #listed = new Set();
  /** @type {{query: string, days: Element[], restorePosition: () => void} | undefined} */
  #suspended;

  /** @param {Route} route */
  constructor(route) {
    this.#route = route;
  }

  /** Takes over the screen, which is empty unless this visit was suspended. */
  open() {
    $("search", HTMLInputElement).value = this.#suspended?.query ?? "";
    $("activity").replaceChildren(...this.#suspended?.days ?? []);
  }

  /** Keeps the search, the opened entries and the position for the next call of open. */
  suspend() {
    const topmost = [...this.#drawn.values()].find((element) => element.getBoundingClientRect().bottom > contentTop());
    this.#suspended = { query: $("search", HTMLInputElement).value, days: [...$("activity").children], restorePosition: savePosition(topmost) };
  }

  /**
   * @param {Route} route
   * @param {Computer} [computer] That of the route.
   * @returns {boolean} Whether the route leads back to this visit. A user who taps a notification, or the row of a source
   *   that has a new one, wants to see that instead.
   */
  isResumedBy({ agent, source, entry, item }, computer) {
    if (entry || item) return false;
    if (source === undefined) return this.#route.source === undefined;
    if (!computer || agent !== this.#route.agent || source !== this.#route.source) return false;
    return itemsOf(computer, source).every((each) => !each.entry?.unread || this.#listed.has(each.id));
  }

  showOlder() {
    this.#limit += PAGE;
  }

  /** @param {Computer[]} computers With a source, only its computer. */
  draw(computers) {
    const { agent, source, entry: tag, item } = this.#route;
    const all = computers.flatMap((computer) => itemsOf(computer, source)).reverse().sort((a, b) => b.at - a.at);
    for (const { id, entry } of all) if (entry?.unread) this.#fresh.add(id);
    this.#listed = new Set(all.map(({ id }) => id));
    this.#found = matching(all, $("search", HTMLInputElement).value);
    const target = this.#found.findIndex(({ id, computer, entry }) => (tag ? computer.agent === agent && entry?.tag === tag : id === item));
    this.#limit = Math.max(this.#limit, target + 1);
    const shown = this.#found.slice(0, this.#limit);
    const origins = new Origins(computers, shown);
    this.#drawList(shown, (each) => (source === undefined ? origins.namesOf(each.computer, each.source) : []));

    $("tools").hidden = all.length === 0;
    $("clear").hidden = source !== undefined;
    setText($("no-match"), all.length === 0 ? "The history is empty." : "Nothing in the history matches.");
    $("no-match").hidden = this.#found.length > 0;
    $("older").hidden = this.#found.length <= this.#limit;
    $("muting").hidden = source === undefined;
    if (source !== undefined) this.#drawMute(computers[0], source);
    const unread = all.flatMap(({ entry }) => (entry?.unread ? [entry] : []));
    $("read-source").hidden = source === undefined || unread.length === 0;
    $("read-source").onclick = () => computers[0].edits.markRead(unread);
    this.#suspended?.restorePosition();
    this.#suspended = undefined;
    if (target >= 0 && !this.#hasRevealed && !document.hidden) this.#reveal(this.#found[target]);
  }

  /**
   * The person is looking at the list. That covers all routine notifications of a source, as in a
   * messenger. An urgent one, and any in the whole history, has to have been on the screen.
   */
  markRead() {
    const isSource = this.#route.source !== undefined && !$("search", HTMLInputElement).value;
    this.#mark(this.#found.filter(({ id, entry }) => {
      if (!entry?.unread) return false;
      if (isSource && entry.priority !== "high") return true;
      const box = this.#drawn.get(id)?.getBoundingClientRect();
      return box !== undefined && box.bottom > 0 && box.top < innerHeight - Math.min(box.height / 2, 60);
    }));
  }

  /** @param {Item[]} items */
  #mark(items) {
    const unmarked = items.filter(({ id }) => !this.#marked.has(id));
    for (const { id } of unmarked) this.#marked.add(id);
    for (const [computer, own] of Map.groupBy(unmarked, (item) => item.computer)) void computer.edits.markRead(own.flatMap(({ entry }) => entry ?? []));
  }

  /** @param {Item} item The notification that was tapped. */
  #reveal(item) {
    this.#hasRevealed = true;
    this.#drawn.get(item.id)?.scrollIntoView({ block: "nearest" });
    if (item.entry?.unread) this.#mark([item]);
  }

  /**
   * @param {Item[]} items
   * @param {(item: Item) => string[]} namesOf
   */
  #drawList(items, namesOf) {
    // A row is made again when the outcome of its answer changes, and the person may be reading its request at that moment.
    const opened = new Set(items.map(({ id }) => id).filter((id) => this.#drawn.get(id)?.querySelector(".shown[open]")));
    this.#drawn.clear();
    follow($("activity"), [...Map.groupBy(items, ({ at }) => dayOf(at))], ([day]) => day,
      ([day]) => h("section", {}, h("h2", { className: "origin" }, day), h("ul", { className: "card list" })),
      (section, [, ofDay]) => follow(part(section, "ul"), ofDay, (item) => [item.id, item.version, ...namesOf(item)].join(" "), (item) => item.make(namesOf(item)),
        (element, { id }) => {
          element.classList.toggle("new", this.#fresh.has(id));
          if (opened.has(id)) element.querySelector(".shown")?.toggleAttribute("open", true);
          this.#drawn.set(id, element);
        }));
  }

  /**
   * @param {Computer} computer
   * @param {string} source
   */
  #drawMute(computer, source) {
    const isMuted = computer.isMuted(source);
    setText($("muting-origin"), visible([computer.state.name, source].filter(Boolean).join(" · ")));
    setText($("muting-note"), isMuted ? "Only requests and high priority ring." : "");
    $("mute").ariaPressed = String(isMuted);
    setText($("mute-label"), isMuted ? "Muted" : "Mute");
    $("mute").onclick = () => computer.edits.setMuted(source, !isMuted);
  }
}
