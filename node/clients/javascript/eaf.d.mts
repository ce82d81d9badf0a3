export interface Options {
  /** A reader's token, as `gridseal token` prints it. */
  token?: string;
  /** How long a call keeps trying, in milliseconds: 30,000 by default, and at most 600,000. */
  timeout?: number;
  /** With "plain-text", the token also goes to other hosts without HTTPS, as through a VPN. */
  accept?: "plain-text"[];
}

export interface EafNode {
  /** Calls `service.action`, trying the nodes in turn. Every retry has the same idempotency key, so a write is applied once. */
  call<Result = unknown>(action: string, params?: object, options?: { idempotencyKey?: string }): Promise<Result>;
  /** Milliseconds since the Unix epoch: this machine's time, or the virtual time in the simulator. */
  now(): Promise<number>;
  /** Waits on the clock of `now`. */
  sleep(ms: number): Promise<void>;
}

/** The most used fields of a balance. Energy is in watt-hours. */
export interface Balance {
  assetId: string;
  epoch: number;
  energy: number;
  transactions: { from: string; to: string; energy: number; label: string }[];
}

/** A refused or unanswered call, with the fields of EAF's errors. */
export class EafError extends Error {
  /** The HTTP status. */
  code: number;
  /**
   * The API's error code, `no_answer` if the outcome may be unknown, `unreachable` if no node has ever accepted a connection, or
   * `http_error` if a proxy refused or redirected the call.
   */
  type: string;
  /** The error's other fields, such as `field`. For `no_answer`, the `idempotencyKey` to retry with. */
  data: Record<string, unknown>;
}

/** `nodes` are `host:port` or URLs; by default, those of `gridseal up`, or the simulator's in a scenario. */
export function connect(nodes?: string | string[], options?: Options): EafNode;
