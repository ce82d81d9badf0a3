// EAF's `eaf_node.call(action, params)` for a GridSeal cluster. Needs Node.js 26 and no other package; docs/reference/eaf.md describes it.

const LOCAL_NODES = [3000, 3001, 3002].map((port) => `127.0.0.1:${port}`);
/** Nodes remember an idempotency key for 15 minutes. A later retry could book twice. */
const MAX_TIMEOUT_MS = 600_000;
/** The host names of this machine, as `URL` normalises them. */
const LOOPBACK = /^(127(\.\d+){3}|\[::1\]|(.+\.)?localhost\.?)$/;
const PROBE_MS = 500;
/** Temporary refusals that every node would make. */
const CLUSTER_LIMITS = ["rate_limited", "budget_busy", "low_resources"];
/** Refusals, by status or code, that a node makes without looking up the idempotency key. They say nothing about an earlier attempt. */
const INCONCLUSIVE = [
  401, 413, 429, 507, "expired", "not_after_too_far", "unsigned_refused", "unknown_signer", "no_genesis", "foreign_page",
  "unknown_action", "unknown_parameter", "member_too_old",
];
/** The error codes of a connection that timed out or whose certificate was rejected, before anything was sent. */
const HANDSHAKE_ERRORS = /^UND_ERR_CONNECT_TIMEOUT$|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$|(^|_)CERT(_|$)/;
const ENVIRONMENT = /** @type {{process?: {env: Record<string, string | undefined>}}} */ (globalThis).process?.env ?? {};
/** The address of the simulator's clock, if this process is one of a scenario's programs. */
const SIMULATOR = ENVIRONMENT.GRIDSEAL_NODES && ENVIRONMENT.GRIDSEAL_SIM;
const SIMULATED_NODES = SIMULATOR ? ENVIRONMENT.GRIDSEAL_NODES?.split(" ") : undefined;

export class EafError extends Error {
  /**
   * @param {string} message
   * @param {number} code
   * @param {string} type
   * @param {Record<string, unknown>} data
   */
  constructor(message, code, type, data) {
    super(message);
    this.name = "EafError";
    this.code = code;
    this.type = type;
    this.data = data;
  }
}

/** @type {typeof import("./eaf.d.mts").connect} */
export function connect(nodes = SIMULATED_NODES ?? LOCAL_NODES, { token, timeout = 30_000, accept = [] } = {}) {
  const urls = [nodes].flat().map((node) => new URL(`${node.includes("://") ? "" : "http://"}${node.replace(/\/?$/, "/")}`));
  if (urls.length === 0) throw new TypeError("nodes is empty; expected at least one host:port or URL");
  const foreign = SIMULATED_NODES && urls.find(({ host }) => !SIMULATED_NODES.includes(host));
  if (foreign) throw new TypeError(`${foreign.host} is not a node of the simulation; name no nodes, or those of GRIDSEAL_NODES`);
  const exposed = urls.find(({ protocol, hostname }) => protocol !== "https:" && !LOOPBACK.test(hostname));
  if (token && exposed && !SIMULATOR && !accept.includes("plain-text")) {
    throw new TypeError(
      `the token would reach ${exposed.host} unencrypted; use the node's https:// address, or accept: ["plain-text"] for a VPN`,
    );
  }
  if (!(timeout > 0 && timeout <= MAX_TIMEOUT_MS)) {
    throw new RangeError(`timeout is ${timeout}; expected 1 to ${MAX_TIMEOUT_MS} milliseconds`);
  }
  let preferred = 0;
  let isNeverReached = true;

  return {
    now: async () => (SIMULATOR ? JSON.parse(await askSimulator("now")).now : Date.now()),
    sleep: pause,
    async call(action, params = {}, options = {}) {
      if (!/^\w+\.\w+$/.test(action)) throw new TypeError(`the action is "${action}"; expected service.action, such as asset.get`);
      // Before the first `await`, after which the caller may change its parameters.
      const json = JSON.stringify(params ?? {}, finite);
      const idempotencyKey = options.idempotencyKey ?? (await newKey());
      const headers = new Headers({ "content-type": "application/json", "idempotency-key": idempotencyKey });
      if (token) headers.set("authorization", `Bearer ${token}`);
      const request = { method: "POST", headers, body: json };
      const deadline = (await monotonic()) + timeout;
      /** @type {Map<string, string>} */
      const failures = new Map();
      let mayHaveEffect = false;
      // The time until which each node has asked to be left alone.
      const notBefore = urls.map(() => 0);
      // Nodes switch to HTTPS one at a time, and the other addresses may still be right.
      const switchedToHttps = new Set();

      for (let attempt = 0, index = preferred; (await monotonic()) < deadline; attempt++, index = (index + 1) % urls.length) {
        if (attempt >= urls.length) await pause(Math.min(25 * attempt, 500));
        const now = await monotonic();
        const due = Math.max(now, Math.min(...notBefore));
        if (due > now) {
          if (due >= deadline) break;
          await pause(due - now);
        }
        while (notBefore[index] > due) index = (index + 1) % urls.length;
        const isStuck = () => shouldLeave(urls[index], urls, PROBE_MS * (1 + attempt));
        const url = new URL(`api/${action.replace(".", "/")}`, urls[index]);
        // The simulator allows no concurrent probes. A timeout that grows with each round replaces them.
        const patience = urls.length > 1 ? 2 * PROBE_MS * 2 ** Math.floor(attempt / urls.length) : timeout;
        const sent = SIMULATOR ? sendSimulated(url, request, deadline, patience) : send(url, request, deadline, isStuck);
        const { status, body, reason, isNode, isUnknown, needsHttps, retryAfterMs } = await sent;
        isNeverReached &&= reason === "ECONNREFUSED";
        if (isNeverReached && attempt + 1 === urls.length) {
          const hosts = urls.map(({ host }) => host).join(", ");
          throw new EafError(`${action}: connection refused at ${hosts}. Is the cluster up?`, 503, "unreachable", {});
        }
        mayHaveEffect ||= isUnknown;
        failures.set(urls[index].host, reason);
        const retryAt = retryAfterMs ? (await monotonic()) + retryAfterMs : 0;
        if (status !== 200 && CLUSTER_LIMITS.includes(body?.error?.code)) {
          notBefore.fill(retryAt);
          if (status === 429 && retryAt < deadline) continue;
        } else if (isUnknown || [0, 408, 429, 503].includes(status) || (mayHaveEffect && !isNode)) {
          notBefore[index] = retryAt;
          continue;
        }
        if (needsHttps) switchedToHttps.add(index);
        if (needsHttps && switchedToHttps.size < urls.length) continue;
        if (isNode) preferred = index;
        if (status === 200) return body;
        if (mayHaveEffect && [status, body?.error?.code].some((kind) => INCONCLUSIVE.includes(kind))) break;
        // EAF throws in neither of these cases.
        if (body?.err) return { err: body.err };
        if (action === "asset.get" && body?.error?.code === "unknown_asset") return undefined;
        const { message = `${urls[index].host}: ${reason}`, code = "http_error", ...data } = body?.error ?? {};
        throw new EafError(`${action}: ${message}`, status, code, data);
      }
      const reasons = [...failures].map(([host, failure]) => `${host}: ${failure}`).join("; ");
      const advice = mayHaveEffect
        ? `A write may have taken effect; repeat it with the idempotency key ${idempotencyKey}`
        : "The call had no effect";
      throw new EafError(`${action}: no node answered (${reasons}). ${advice}`, 504, "no_answer", { idempotencyKey });
    },
  };
}

/**
 * Whether a node is silent, or isn't ready while another one is, as in a partition.
 * @param {URL} node
 * @param {URL[]} nodes
 * @param {number} timeout
 */
async function shouldLeave(node, nodes, timeout) {
  /** @param {URL} url */
  const probe = (url) =>
    fetch(new URL("readyz", url), { signal: AbortSignal.timeout(timeout) })
      .then((response) => response.text().then(() => (response.ok && isFromNode(response) ? "ready" : "not ready")))
      .catch(() => "silent");
  const state = await probe(node);
  if (state !== "not ready") return state === "silent";
  return (await Promise.all(nodes.filter((other) => other !== node).map(probe))).includes("ready");
}

/**
 * Sends one request, and waits until the deadline or until `isStuck`.
 * @param {URL} url
 * @param {RequestInit} request
 * @param {number} deadline
 * @param {() => Promise<boolean>} isStuck
 */
async function send(url, request, deadline, isStuck) {
  const abort = new AbortController();
  const giveUp = () => abort.abort(new Error("timed out"));
  const probes = setInterval(() => isStuck().then((stuck) => stuck && giveUp()), PROBE_MS);
  const limit = setTimeout(giveUp, Math.max(deadline - performance.now(), PROBE_MS));
  try {
    return await exchange(url, { ...request, signal: abort.signal });
  } finally {
    clearInterval(probes);
    clearTimeout(limit);
  }
}

/**
 * Sends one request through the simulator, and waits in virtual time until the deadline, or for `patience`.
 * @param {URL} url
 * @param {RequestInit} request
 * @param {number} deadline
 * @param {number} patience
 */
async function sendSimulated(url, request, deadline, patience) {
  const headers = new Headers(request.headers);
  const remaining = Math.max(deadline - (await monotonic()), PROBE_MS);
  headers.set("gridseal-sim-timeout", String(Math.ceil(Math.min(remaining, patience))));
  return exchange(url, { ...request, headers });
}

/**
 * @typedef {object} Attempt
 * @property {number} status 0 without a complete response
 * @property {string} reason what went wrong, if anything did
 * @property {boolean} isUnknown whether a write may have taken effect without being acknowledged
 * @property {boolean} [isNode] whether a node responded, rather than a proxy or another program
 * @property {boolean} [needsHttps] whether the port refused plain HTTP
 * @property {any} [body] a node's JSON
 * @property {number} [retryAfterMs]
 */

/**
 * @param {URL} url
 * @param {RequestInit} request
 * @returns {Promise<Attempt>}
 */
async function exchange(url, request) {
  try {
    // Following a redirect could turn the call into a GET without its parameters.
    const response = await fetch(url, { ...request, redirect: "manual" });
    const { status } = response;
    const text = await response.text();
    const retryAfterMs = status === 429 || status === 503 ? 1000 * Number(response.headers.get("retry-after")) || 0 : 0;
    if (!isFromNode(response)) {
      const isUnknown = response.ok || status === 408 || status >= 500;
      return { status, retryAfterMs, reason: describeForeign(response, text), isUnknown, needsHttps: errorCode(text) === "https_required" };
    }
    const body = text ? JSON.parse(text) : undefined;
    const isUnknown = status >= 500 && status !== 503 && status !== 507;
    return { status, retryAfterMs, reason: body?.error?.message ?? `HTTP ${status}`, isUnknown, isNode: true, body };
  } catch (error) {
    const { cause } = /** @type {{cause?: NetworkError}} */ (error);
    return { status: 0, reason: cause?.code === "ECONNREFUSED" ? cause.code : String(cause ?? error), isUnknown: !isUnsent(cause ?? {}) };
  }
}

/** @param {Response} response */
function isFromNode(response) {
  return /^\d+$/.test(response.headers.get("gridseal-now") ?? "");
}

/**
 * @param {Response} response
 * @param {string} text
 */
function describeForeign({ status, headers }, text) {
  if (status >= 300 && status < 400 && headers.has("location")) return `HTTP ${status}, a redirect to ${headers.get("location")}`;
  const detail = headers.get("content-type")?.includes("json") ? `: ${text.slice(0, 200)}` : "";
  return `HTTP ${status} without a node's GridSeal-Now header${detail}`;
}

/**
 * The code in a body that has the form of the API's errors.
 * @param {string} text
 * @returns {unknown}
 */
function errorCode(text) {
  try {
    return JSON.parse(text).error.code;
  } catch {
    return undefined;
  }
}

/** @typedef {{code?: string, syscall?: string, errors?: NetworkError[]}} NetworkError */

/**
 * Whether a request failed before any of it was sent. A host with several addresses has an error for each.
 * @param {NetworkError} error
 * @returns {boolean}
 */
function isUnsent({ code = "", syscall, errors }) {
  return errors?.every(isUnsent) ?? (syscall === "connect" || syscall === "getaddrinfo" || HANDSHAKE_ERRORS.test(code));
}

/**
 * JSON would turn NaN and Infinity into null, which a node reads as "not given".
 * @param {string} name
 * @param {unknown} value
 */
function finite(name, value) {
  if (typeof value === "number" && !Number.isFinite(value)) throw new TypeError(`${name} is ${value}; expected a finite number`);
  return typeof value === "bigint" ? String(value) : value;
}

/** Returns an idempotency key, which must be unique but needn't be secret. */
async function newKey() {
  if (SIMULATOR) return askSimulator("nonce");
  return [Date.now(), Math.random(), Math.random()].map((part) => part.toString(36)).join("-");
}

/** @param {number} ms */
async function pause(ms) {
  if (SIMULATOR) await askSimulator(`sleep?ms=${Math.ceil(Math.max(ms, 0))}`, "POST");
  else await new Promise((resolve) => setTimeout(resolve, ms));
}

/** @returns {Promise<number>} milliseconds on a clock that never goes back */
async function monotonic() {
  return SIMULATOR ? JSON.parse(await askSimulator("now")).elapsed_ms : performance.now();
}

/** @param {string} path */
async function askSimulator(path, method = "GET") {
  const response = await fetch(`http://${SIMULATOR}/sim/${path}`, { method });
  const text = await response.text();
  if (!response.ok) throw new Error(`the simulator refused ${path}: ${text}`);
  return text;
}
