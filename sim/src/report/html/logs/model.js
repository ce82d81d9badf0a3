// The data of a run as the simulator writes it, and what follows from it for one moment.

/**
 * @typedef {object} Part A request or a signature in an entry.
 * @property {number} text The number of its text.
 * @property {number} [request] Shared by the attempts of a request of which one was never committed.
 * @property {[atMs: number, text: number, isRefusal: boolean][]} [remarks] Why it had no effect.
 *
 * @typedef {"discarded" | "lost" | "purged" | "replaced"} Cause
 *
 * @typedef {object} Entry One entry, or consecutive abridged ones.
 * @property {number} first
 * @property {number} [last]
 * @property {number} term
 * @property {"notable" | "newLeader" | "idle" | "filler" | "abridged"} rank
 * @property {number} [committedMs]
 * @property {boolean} [isForged]
 * @property {boolean} [makesBlock]
 * @property {[node: number, storedMs: number, removedMs?: number, cause?: Cause][]} copies
 * @property {Part[]} parts
 *
 * @typedef {object} RunEvent A line of the timeline.
 * @property {number} atMs
 * @property {string} who A node, "" for a fault, or "!" for a failure.
 * @property {string} what
 * @property {string[]} notes
 * @property {boolean} discardsRequest
 *
 * @typedef {"log" | "election" | "objection" | "filler" | "routine"} Topic
 * @typedef {"read" | "stuck" | "neverRead" | "noConnection"} Delivery
 * @typedef {[sentMs: number, from: number, to: number, topic: Topic, text: number, delivery: Delivery,
 *   readMs: number | null]} Message
 *
 * @typedef {object} NodeState
 * @property {boolean} [isUp]
 * @property {boolean} [isCutOff]
 * @property {number} [pausedUntilMs]
 * @property {{text: string, term: number | null, leads: boolean}} [role]
 * @property {[index: number, digest: string] | null} [block] Its newest block.
 * @property {number | null} [snapshot] The last index that is only in its snapshot.
 *
 * @typedef {object} Run
 * @property {number[]} nodes
 * @property {number} endMs
 * @property {number | null} firstFailureMs
 * @property {{startMs: number, quarterMs: number, minutes: number[]} | null} day
 *   For a scenario with a day: the minute of the day at which each quarter-hour starts.
 * @property {[startMs: number, endMs: number][]} gaps The periods without details.
 * @property {RunEvent[]} events
 * @property {[atMs: number, node: number, field: keyof NodeState, value: unknown][]} changes
 * @property {Entry[]} entries In the order of their indexes.
 * @property {Message[]} messages In the order of sending.
 * @property {string[]} texts
 *
 * @typedef {object} View What the reader has chosen.
 * @property {number} nowMs
 * @property {boolean} showsFillers
 * @property {boolean} showsRoutine
 * @property {Set<number>} unfolded The indexes of the entries that the reader has unfolded.
 */

const QUARTER_S = 900;

/**
 * @param {number} ms
 * @returns {string}
 */
export function seconds(ms) {
  return `${(ms / 1000).toFixed(3)} s`;
}

/**
 * Gives a moment as the simulator's reports do: in virtual seconds, or as a time of the scenario's day.
 * @param {Run} run
 * @param {number} atMs
 * @returns {string}
 */
export function moment(run, atMs) {
  if (run.day === null) return seconds(atMs);

  const { startMs, quarterMs, minutes } = run.day;
  const endMs = startMs + minutes.length * quarterMs;
  if (atMs < startMs) return `00:00 - ${seconds(startMs - atMs)}`;
  if (atMs > endMs) return `24:00 + ${seconds(atMs - endMs)}`;
  if (atMs === endMs) return timeOfDay(minutes[minutes.length - 1] * 60 + QUARTER_S);

  // A time was rounded down to a virtual millisecond, so that millisecond's last instant gives it back.
  const elapsedMs = Math.floor(((atMs + 1 - startMs) * QUARTER_S * 1000) / quarterMs) - 1;
  const elapsedS = Math.floor(elapsedMs / 1000);
  return timeOfDay(minutes[Math.floor(elapsedS / QUARTER_S)] * 60 + (elapsedS % QUARTER_S));
}

/**
 * @param {number} sinceMidnightS
 * @returns {string}
 */
function timeOfDay(sinceMidnightS) {
  const fields = [Math.floor(sinceMidnightS / 3600), Math.floor(sinceMidnightS / 60) % 60];
  if (sinceMidnightS % 60 !== 0) fields.push(sinceMidnightS % 60);
  return fields.map((field) => String(field).padStart(2, "0")).join(":");
}

/**
 * Returns each node's state, in the order of `run.nodes`.
 * @param {Run} run
 * @param {number} nowMs
 * @returns {NodeState[]}
 */
export function nodeStates(run, nowMs) {
  const states = run.nodes.map(() => ({}));
  for (const [atMs, node, field, value] of run.changes) {
    if (atMs > nowMs) break;
    Object.assign(states[run.nodes.indexOf(node)] ?? {}, { [field]: value });
  }
  return states;
}

/**
 * Makes an element. Strings become text nodes, so a user's name is never read as markup.
 * @param {string} tag
 * @param {string} className
 * @param {...(Node | string)} children
 * @returns {HTMLElement}
 */
export function element(tag, className, ...children) {
  const made = document.createElement(tag);
  if (className !== "") made.className = className;
  made.append(...children);
  return made;
}
