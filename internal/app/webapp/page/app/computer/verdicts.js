// What the inbox has to say about a computer's answers: that one has not been sent, has not been confirmed, or has not
// counted. It follows from the record, so it does not matter which screen was open when the verdict came, or whether any was.

import { UNKNOWN, awaitsDigits, describeAnswer, describeLateNo } from "../record/outcomes.js";
import { answeredKeys, expectsAck, fateOf, isUnconfirmed, isUnsent } from "../record/record.js";
import { listedKeys } from "./open-requests.js";

/** @import { Phone } from "../../phone.js" */
/** @import { Badge } from "../record/outcomes.js" */
/** @import { Entry } from "../record/record.js" */
/** @import { Computer } from "./computer.js" */

/** @typedef {Badge & {kind: "unsent" | "sent" | "unknown" | "late" | "refused" | "failed"}} Verdict The record stores the kind. */

// In milliseconds: how long the relay and the computer may take to confirm an answer without a banner. The computer
// waits up to 10 s for the program that has asked, and a lost ack is asked for after 3 s.
const SEND_GRACE = 5000;
const ACK_GRACE = 15000;
/** In milliseconds: for this long after an answer, a page that is connected can expect to hear its ack. */
const LISTENING_TIME = 2 * ACK_GRACE;

/** @type {(entry: Entry, now: number) => number} The clock may have been set back. */
const ageOf = ({ at }, now) => Math.abs(now - at);

export class Verdicts {
  #computer;
  #phone;
  /** @type {Map<string | undefined, string>} Dismissals by `ref`. The inbox is drawn before their write has ended. */
  #dismissed = new Map();
  /** @type {Set<string | undefined>} The answers that this page has tried to mark as doubtful. A write that fails is not repeated. */
  #marked = new Set();

  /**
   * @param {Computer} computer
   * @param {Phone} phone
   */
  constructor(computer, phone) {
    this.#computer = computer;
    this.#phone = phone;
  }

  /**
   * @param {Entry} entry An answer.
   * @returns {Verdict | undefined} Its banner, if it has one.
   */
  of(entry) {
    const dismissed = this.#dismissed.get(entry.ref) ?? entry.dismissed;
    const verdict = dismissed === undefined ? undefined : this.#current(entry);
    return verdict?.kind === dismissed ? undefined : verdict;
  }

  /**
   * @param {Entry} entry
   * @param {Verdict} verdict The one that the person has seen. Another one raises a banner again.
   */
  dismiss({ ref }, { kind }) {
    this.#dismissed.set(ref, kind);
    return this.#change([ref], () => ({ dismissed: kind }));
  }

  /**
   * Marks the answers that may not count. The mark is stored, because a banner that went away when the relay
   * took its answer, or while the app connects, would look like success.
   * @param {number} now
   */
  advance(now) {
    const refs = this.#computer.state.log.filter((entry) => !entry.doubtful && !this.#marked.has(entry.ref) && this.#isDoubtful(entry, now)).map(({ ref }) => ref);
    if (refs.length === 0) return;
    for (const ref of refs) this.#marked.add(ref);
    void this.#change(refs, ({ dismissed = "" }) => ({ doubtful: true, dismissed }));
  }

  /**
   * @param {Entry} entry
   * @param {number} now
   */
  #isDoubtful(entry, now) {
    if (!isUnconfirmed(entry)) return false;
    const age = ageOf(entry, now);
    if (isUnsent(entry)) return age >= SEND_GRACE;
    const { state, status, isListed, isUpToDate, isUnreachable, hasEnded } = this.#computer;
    const awaitsPerson = awaitsDigits(entry) || state.introduction?.ref === entry.ref;
    if (entry.dismissed === undefined || !expectsAck(entry) || awaitsPerson) return false;
    // A phone that is locked right after an answer often misses the ack, and the computer forgets it when its process
    // ends. So an ack that is missing much later says nothing, unless the computer still waits for an answer.
    if (age >= LISTENING_TIME) return isListed && this.#isStillOpen(entry);
    if (status === "alone" || hasEnded) return true;
    return age >= ACK_GRACE && (isUpToDate || isUnreachable);
  }

  /**
   * @param {Entry} entry
   * @returns {Verdict | undefined} Nothing for an answer that has counted, that is still in time, or that a later one has replaced.
   */
  #current(entry) {
    const fate = fateOf(entry);
    const hasFailed = fate === "late" || fate === "refused" || fate === "failed";
    const isOverdue = entry.doubtful && isUnconfirmed(entry) && ageOf(entry, Date.now()) >= SEND_GRACE;
    const needsWord = hasFailed || entry.outcome === "unknown" || isOverdue;
    if (!needsWord) return undefined;
    const answers = this.#computer.state.log.filter(({ request }) => request === entry.request);
    if (entry.ref !== answers.at(-1)?.ref) return undefined;
    if (hasFailed) return { kind: fate, ...(describeLateNo(answers) ?? describeAnswer(entry)) };
    // A relay's result can be lost, so even an answer that is still being sent may have counted.
    if (entry.outcome === "unknown" || !this.#isStillOpen(entry)) return { kind: "unknown", ...UNKNOWN };
    return { kind: fate === "sending" ? "unsent" : "sent", ...describeAnswer(entry) };
  }

  /** @param {Entry} entry An answer. Its request is open until it expires or leaves the computer's list. */
  #isStillOpen(entry) {
    const listed = listedKeys(this.#computer.state);
    return answeredKeys(entry).some((key) => listed.has(key) && this.#computer.timeLeft({ key }) > 0);
  }

  /**
   * @param {(string | undefined)[]} refs
   * @param {(entry: Entry) => Partial<Entry>} changeOf
   */
  #change(refs, changeOf) {
    return this.#phone.update(() => ({ log: this.#computer.state.log.map((entry) => (refs.includes(entry.ref) ? { ...entry, ...changeOf(entry) } : entry)) }));
  }
}
