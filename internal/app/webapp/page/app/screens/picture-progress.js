// Tracks whether the pictures of a card have been shown, because no yes is offered before that.

import { contentTop } from "../platform/dom.js";

/** @typedef {{figure: Element, shown: number}} Progress The share of a picture's height that has been shown, from its top. */

/**
 * @param {Progress} progress
 * @returns {number} Where on the screen the rest of the picture begins.
 */
function positionOf({ figure, shown }) {
  const { top, height } = figure.getBoundingClientRect();
  return top + shown * height;
}

export class PictureProgress {
  /** @type {Progress[]} A picture counts as shown when all of it has been on the screen after it has loaded. */
  #unseen = [];

  /**
   * @param {HTMLElement} body
   * @param {() => void} changed Is called when a picture has loaded or failed.
   */
  constructor(body, changed) {
    for (const figure of body.querySelectorAll(".picture")) {
      this.#unseen.push({ figure, shown: 0 });
      for (const event of ["load", "error"]) figure.querySelector("img")?.addEventListener(event, changed);
    }
  }

  /** @param {number} visibleEnd Where the visible part of the card ends. */
  track(visibleEnd) {
    for (const progress of this.#unseen) {
      const position = positionOf(progress);
      const isInView = position >= contentTop() - 1 && position <= visibleEnd + 1;
      if (!isInView || !progress.figure.matches(".loaded")) continue;
      const { top, height } = progress.figure.getBoundingClientRect();
      progress.shown = (visibleEnd + 1 - top) / height;
    }
    this.#unseen = this.#unseen.filter(({ shown }) => shown < 1);
  }

  get isComplete() {
    return this.#unseen.length === 0;
  }

  /** Where on the screen the first part begins that has yet to be shown, or Infinity. */
  get unseenTop() {
    return Math.min(...this.#unseen.filter(({ figure }) => !figure.matches(".failed")).map(positionOf));
  }

  /** Why reading on does not lead to a yes, or "". */
  get obstacle() {
    if (this.#unseen.some(({ figure }) => figure.matches(".failed"))) return "This phone cannot show the picture, so it offers no yes.";
    return this.unseenTop < contentTop() - 1 ? "Scroll up to the picture before you answer." : "";
  }
}
