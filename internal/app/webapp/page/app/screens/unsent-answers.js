// The inbox's banners for answers that have not left the phone. A banner that just disappeared would look like success,
// so one whose answer has not counted, or may not have, says that until it is dismissed or the app is closed.

import { listedKeys } from "../computer/open-requests.js";
import { $, button, follow, h } from "../platform/dom.js";
import { describeAnswer, describeLateNo } from "../record/outcomes.js";
import { answeredKeys, fateOf } from "../record/record.js";
import { banner, quoted } from "./banners.js";

/** @import { Badge } from "../record/outcomes.js" */
/** @import { Answered } from "./inbox.js" */

/** @type {Badge} A relay's result can be lost, so even an answer that is still being sent may have counted. */
const UNKNOWN = { label: "Outcome unknown", note: "The computer has not said whether your answer counted." };

/** @type {(answer: Answered) => boolean} */
const isUnsent = ({ computer, entry }) => computer.status !== "out" && fateOf(entry) === "sending";

/** @type {(answer: Answered) => boolean} Whether its request has neither expired nor left the computer's list. */
function isStillOpen({ computer, entry }) {
  const listed = listedKeys(computer.state);
  return computer.status !== "out" && answeredKeys(entry).some((key) => listed.has(key) && computer.timeLeft({ key }) > 0);
}

/**
 * @param {Answered} answer
 * @returns {Badge | undefined} Nothing for an answer that has counted, that waits for the relay in time, or that a later one has replaced.
 */
export function verdictOf(answer) {
  const { computer, entry } = answer;
  const answers = computer.state.log.filter(({ request }) => request === entry.request);
  if (entry !== answers.at(-1)) return undefined;
  const fate = fateOf(entry);
  if (["late", "refused", "failed"].includes(fate)) return describeLateNo(answers) ?? describeAnswer(entry);
  const isOver = entry.outcome === "unknown" || !isStillOpen(answer);
  if (isOver && ["sending", "sent"].includes(fate)) return UNKNOWN;
  // A computer that is offline cannot say that it has withdrawn the request.
  return fate === "sent" ? describeAnswer(entry) : undefined;
}

export class UnsentAnswers {
  /** @type {Set<string | undefined>} The `ref` of each answer that has had a banner. */
  #watched = new Set();
  /** @type {Map<string | undefined, string>} By `ref`, the label of the verdict that the person has dismissed. */
  #dismissed = new Map();
  #redraw;
  /** Whether the inbox has a verdict that a reload would lose. */
  hasVerdict = false;

  /** @param {() => void} redraw */
  constructor(redraw) {
    this.#redraw = redraw;
  }

  /** @param {Answered[]} answers All that the history has. */
  draw(answers) {
    for (const { entry } of answers.filter(isUnsent)) this.#watched.add(entry.ref);
    const banners = answers.filter(({ entry }) => this.#watched.has(entry.ref)).flatMap((answer) => {
      const verdict = verdictOf(answer);
      const isShown = verdict ? verdict.label !== this.#dismissed.get(answer.entry.ref) : isUnsent(answer);
      return isShown ? [{ answer, verdict }] : [];
    });
    this.hasVerdict = banners.some(({ verdict }) => verdict);
    follow($("unsent"), banners, ({ answer, verdict }) => [answer.entry.ref, answer.origin, verdict?.label].join(" "),
      ({ answer, verdict }) => this.#element(answer, verdict));
  }

  /**
   * @param {Answered} answer
   * @param {Badge} [verdict]
   */
  #element({ origin, entry }, verdict) {
    if (!verdict) return banner("unsent", origin, ["Your answer to ", ...quoted(entry), " has not been sent yet. Keep the app open until it is."]);
    const dismiss = button("Dismiss", "quiet", () => {
      this.#dismissed.set(entry.ref, verdict.label);
      this.#redraw();
    });
    return banner("verdict", origin, [h("b", {}, verdict.label), ": ", ...quoted(entry), `. ${verdict.note}`], dismiss);
  }
}
