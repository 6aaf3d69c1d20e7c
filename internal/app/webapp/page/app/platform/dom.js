// Building blocks of the screens. What a computer sends becomes text nodes here, and never markup.

import { splitAtLinks } from "../text/addresses.js";
import { plain, runs } from "../text/characters.js";

/** @import { Mode } from "../text/characters.js" */
/** @typedef {Node | string | false | undefined} Child */

/**
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag
 * @param {Partial<HTMLElementTagNameMap[T]>} properties
 * @param {Child[]} children
 * @returns {HTMLElementTagNameMap[T]}
 */
export function h(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children.filter((child) => child !== false && child !== undefined));
  return element;
}

/**
 * @template {HTMLElement} [T=HTMLElement]
 * @param {string} id
 * @param {new () => T} [type]
 * @returns {T}
 */
export function $(id, type) {
  const element = document.getElementById(id);
  if (!(element instanceof (type ?? HTMLElement))) throw new Error(`the page lacks #${id}`);
  return /** @type {T} */ (element);
}

/**
 * @param {Element} parent
 * @param {string} selector
 * @returns {HTMLElement}
 */
export function part(parent, selector) {
  const element = parent.querySelector(selector);
  if (!(element instanceof HTMLElement)) throw new Error(`the page lacks ${selector}`);
  return element;
}

/** @type {(label: string, className: string, onclick: () => unknown) => HTMLButtonElement} */
export const button = (label, className, onclick) => h("button", { type: "button", className, onclick }, label);

/**
 * A screen reader repeats a text that is set again, so an equal one is left alone.
 * @param {Element} element
 * @param {string} words
 */
export function setText(element, words) {
  if (element.textContent !== words) element.textContent = words;
}

/** The letters of one word, in the Unicode blocks of the scripts that are written from right to left. */
const RIGHT_TO_LEFT_WORD = /((?:(?=\p{L})[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]\p{M}*)+)/u;

/** @type {(className?: string) => HTMLElement} An element for code, whose words, digits and punctuation never change places. */
export const leftToRight = (className = "") => h("bdo", { dir: "ltr", className });

/**
 * Appends text inside a leftToRight element. Each Hebrew or Arabic word is isolated, so that its letters run from right
 * to left. The browser's own rules would also reverse the order of such words, and so swap the arguments of `mv A B`.
 * @param {HTMLElement} element
 * @param {string} text
 * @returns {HTMLElement} The element.
 */
export function appendInOrder(element, text) {
  for (const [i, piece] of text.split(RIGHT_TO_LEFT_WORD).entries()) {
    if (piece) element.append(i % 2 === 1 ? h("bdi", {}, piece) : piece);
  }
  return element;
}

/**
 * Appends text from a computer, with its suspicious characters marked.
 * @param {HTMLElement} element
 * @param {string} text
 * @param {Mode} [mode]
 * @returns {HTMLElement} The element.
 */
export function appendMarked(element, text, mode) {
  for (const run of runs(text, mode)) {
    const parent = run.kind === "plain" ? element : element.appendChild(h(run.kind === "space" ? "span" : "mark", { className: run.kind }));
    if (element.localName === "bdo") appendInOrder(parent, run.text);
    else parent.append(run.text);
  }
  return element;
}

/**
 * Text from a computer, isolated so that its direction cannot reorder the text around it.
 * @param {string} text
 * @param {Mode} [mode] Code keeps the order of its words, in any script.
 * @returns {HTMLElement}
 */
export function foreignText(text, mode) {
  return appendMarked(mode === "code" ? leftToRight() : h("bdi", {}), text, mode);
}

/** @type {(name: string) => HTMLElement} The style sheet has the drawings. */
export const icon = (name) => h("span", { className: `icon icon-${name}`, ariaHidden: "true" });

/** @type {(words: string) => HTMLElement} Words for a screen reader alone. */
export const spoken = (words) => h("span", { className: "spoken" }, words);

/** @type {(url: URL, ...children: Child[]) => HTMLElement} */
export const linkTo = (url, ...children) => h("a", { href: url.href, target: "_blank", rel: "noopener noreferrer" }, ...children);

/** @returns {number} Where the content begins, below the bar at the top of the screen. */
export const contentTop = () => $("bar").getBoundingClientRect().bottom;

/**
 * @param {Element | undefined} anchor
 * @returns {() => void} Scrolls the anchor back to where it is now, whatever has been added above it by then.
 */
export function savePosition(anchor) {
  if (!anchor || scrollY === 0) return () => {};
  const { top } = anchor.getBoundingClientRect();
  return () => anchor.isConnected && scrollBy(0, anchor.getBoundingClientRect().top - top);
}

/** @type {(text: string) => HTMLElement} The text of a plain notification. */
export const plainText = (text) => h("bdi", {}, plain(text));

/** @type {(address: string) => HTMLElement} In right-to-left text, a browser could otherwise draw the path before the host. */
const addressLink = (address) => linkTo(new URL(address), appendInOrder(leftToRight(), address));

/**
 * The text of a plain notification, with its addresses as links. It is not for a row, which is a button, or for a request.
 * @param {string} text
 * @returns {HTMLElement}
 */
export function linkedText(text) {
  const element = h("bdi", {});
  for (const piece of splitAtLinks(plain(text))) element.append(piece.isLink ? addressLink(piece.text) : piece.text);
  return element;
}

/**
 * Makes the children of an element follow items. A child whose key stays keeps its focus and input.
 * @template T
 * @param {HTMLElement} parent
 * @param {T[]} items
 * @param {(item: T) => string} keyOf
 * @param {(item: T) => HTMLElement} make
 * @param {(child: HTMLElement, item: T) => void} [update] Is called for new and for kept children.
 */
export function follow(parent, items, keyOf, make, update) {
  const wanted = new Map(items.map((item) => [keyOf(item), item])), kept = new Map();
  for (const child of [...parent.children]) {
    if (wanted.has(keys.get(child) ?? "")) kept.set(keys.get(child), child);
    else child.remove();
  }
  [...wanted].forEach(([key, item], i) => {
    const child = kept.get(key) ?? make(item);
    keys.set(child, key);
    if (parent.children[i] !== child) parent.insertBefore(child, parent.children[i] ?? null);
    update?.(child, item);
  });
}

/** @type {WeakMap<Element, string>} */
const keys = new WeakMap();
