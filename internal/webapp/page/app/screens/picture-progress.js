// Tracks whether the pictures of a card have been shown, because no yes is offered before that.

import { contentTop } from "../platform/dom.js";

/** @typedef {{figure: Element, side: "top" | "bottom"}} Edge */

/** @type {(edge: Edge) => number} */
const positionOf = ({ figure, side }) => figure.getBoundingClientRect()[side];

export class PictureProgress {
  /** @type {Edge[]} A picture counts as shown when both of its edges have been on the screen after it has loaded. */
  #unseen = [];

  /**
   * @param {HTMLElement} body
   * @param {() => void} changed Is called when a picture has loaded or failed.
   */
  constructor(body, changed) {
    for (const figure of body.querySelectorAll(".picture")) {
      this.#unseen.push({ figure, side: "top" }, { figure, side: "bottom" });
      for (const event of ["load", "error"]) figure.querySelector("img")?.addEventListener(event, changed);
    }
  }

  /** @param {number} visibleEnd Where the visible part of the card ends. */
  track(visibleEnd) {
    this.#unseen = this.#unseen.filter((edge) => {
      const isInView = positionOf(edge) >= contentTop() - 1 && positionOf(edge) <= visibleEnd + 1;
      return !isInView || !edge.figure.matches(".loaded");
    });
  }

  get isComplete() {
    return this.#unseen.length === 0;
  }

  /** Where on the screen the first edge is that has yet to be shown, or Infinity. */
  get unseenTop() {
    return Math.min(...this.#unseen.filter(({ figure }) => !figure.matches(".failed")).map(positionOf));
  }

  /** Why reading on does not lead to a yes, or "". */
  get obstacle() {
    if (this.#unseen.some(({ figure }) => figure.matches(".failed"))) return "This phone cannot show the picture, so it offers no yes.";
    return this.unseenTop < contentTop() - 1 ? "Scroll up to the picture before you answer." : "";
  }
}
