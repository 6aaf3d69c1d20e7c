// Keeps a run of taps from answering a request. A finger that keeps tapping "Read on" or "Open" goes on
// for a while after Approve has taken that place. So a button answers only after a pause that is
// clearly longer than the gaps of the run, and a tap that is ignored continues the run.

/** @typedef {{clientX: number, clientY: number, timeStamp: number}} Tap */

// In milliseconds.
const MIN_PAUSE = 1500;
/** After a longer gap the person has looked at the screen, and the next tap begins a new run. */
const MAX_GAP = 3000;
/** A pause lasts this many times the longest recent gap. */
const PAUSE_FACTOR = 1.5;
const RECENT_TAPS = 4;

export class TapRun {
  /** @type {Tap[]} */
  #taps = [];
  /** When the run ends, unless another tap comes. */
  endsAt = 0;

  /** @param {Tap} tap */
  add({ clientX, clientY, timeStamp }) {
    const last = this.#taps.at(-1);
    const continues = last && (timeStamp < this.endsAt || timeStamp - last.timeStamp <= MAX_GAP);
    const taps = [...(continues ? this.#taps : []), { clientX, clientY, timeStamp }].slice(-RECENT_TAPS);
    const gaps = taps.slice(1).map((tap, i) => Math.min(tap.timeStamp - taps[i].timeStamp, MAX_GAP));
    this.#taps = taps;
    this.endsAt = timeStamp + Math.max(MIN_PAUSE, PAUSE_FACTOR * Math.max(...gaps));
  }

  /**
   * @param {{left: number, right: number, top: number, bottom: number}} box Of a button.
   * @param {number} now
   * @returns {boolean} Whether a run is under way in that place.
   */
  covers({ left, right, top, bottom }, now) {
    return now < this.endsAt && this.#taps.some(({ clientX: x, clientY: y }) => x >= left && x <= right && y >= top && y <= bottom);
  }
}

/** The taps on all screens, because a run can lead from one request to the next. */
export const tapRun = new TapRun();

/**
 * @param {() => void} changed Is called after each tap, and when the run has ended.
 * @param {(words: string) => void} explain Gets why a tap was ignored, and "" after any other tap and when the run has ended.
 */
export function guardAnswers(changed, explain) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  addEventListener("click", (event) => {
    if (event.detail === 0) return; // a key has no place on the screen
    const answer = event.target instanceof Element && event.target.closest(".answer");
    // The event's own time counts, because a busy page handles taps late.
    const isIgnored = answer && tapRun.covers(answer.getBoundingClientRect(), event.timeStamp);
    if (isIgnored) {
      event.preventDefault();
      event.stopPropagation();
    }
    explain(isIgnored ? "Each early tap prolongs the wait. Tap once when this line has gone." : "");
    tapRun.add(event);
    requestAnimationFrame(changed);
    clearTimeout(timer);
    timer = setTimeout(() => {
      explain("");
      changed();
    }, tapRun.endsAt - performance.now() + 1);
  }, { capture: true });
}
