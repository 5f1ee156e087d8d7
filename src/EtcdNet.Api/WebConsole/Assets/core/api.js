// Calls the console API with the user's token.

const TOKEN_ITEM = 'etcdnet.token';
const TIMEOUT_MS = 10_000;

/** gRPC status codes. NETWORK means that no response arrived. */
export const Code = Object.freeze({
  NETWORK: -1, CANCELED: 1, UNKNOWN: 2, INVALID_ARGUMENT: 3, DEADLINE_EXCEEDED: 4, PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8, INTERNAL: 13, UNAVAILABLE: 14, UNAUTHENTICATED: 16,
});

export class ApiError extends Error {
  /**
   * @param {number} code
   * @param {string} message
   */
  constructor(code, message) {
    super(message.replace(/^(rpc error: .*? desc = )?(etcdserver: )?/, ''));
    this.code = code;
  }

  get isNoLeader() {
    return this.message === 'no leader';
  }

  get isDenied() {
    return this.code === Code.PERMISSION_DENIED || this.message === 'permission denied';
  }

  /** Whether the same request would fail again. */
  get isPermanent() {
    return this.isDenied || this.code === Code.INVALID_ARGUMENT;
  }

  get isCompacted() {
    return this.message.endsWith('has been compacted');
  }

  get needsLogin() {
    return this.code === Code.UNAUTHENTICATED
      || ['invalid auth token', 'user name is empty', 'revision of auth store is old'].includes(this.message);
  }

  /** Whether a write that failed with this error may still have been applied. */
  get isOutcomeUnknown() {
    const { NETWORK, CANCELED, UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE } = Code;
    return !this.isNoLeader
      && [NETWORK, CANCELED, UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE].includes(this.code);
  }
}

/** Dispatches "unauthenticated" when the member rejects the current credentials. */
export const apiEvents = new EventTarget();

export const token = {
  get: () => sessionStorage.getItem(TOKEN_ITEM),
  set: (/** @type {string} */ value) => sessionStorage.setItem(TOKEN_ITEM, value),
  clear: () => sessionStorage.removeItem(TOKEN_ITEM),
};

/**
 * Sends the messages of a call. With needsLeader, a member without a leader fails it immediately instead of waiting.
 * @type {(path: string, messages: object[], signal: AbortSignal, needsLeader: boolean) => Promise<Response>}
 */
export function post(path, messages, signal, needsLeader) {
  const headers = { 'Content-Type': 'application/json', 'X-EtcdNet-Console': '1' };
  if (token.get()) headers.Authorization = token.get();
  if (needsLeader) headers['Grpc-Metadata-hasleader'] = 'true';
  const body = messages.map(message => JSON.stringify(message)).join('\n');
  return fetch(`api/${path}`, { method: 'POST', headers, body, signal, cache: 'no-store' });
}

/**
 * Converts a status from the member to an error, and reports rejected credentials.
 * @type {(status: {code?: number, message?: string}) => ApiError}
 */
export function toError(status) {
  const error = new ApiError(status.code ?? Code.UNKNOWN, status.message ?? 'unknown error');
  if (error.needsLogin) apiEvents.dispatchEvent(new Event('unauthenticated'));
  return error;
}

/**
 * Makes a unary call. It throws an {@link ApiError}, or the signal's reason if the signal was aborted.
 * @param {string} path
 * @param {object} [body]
 * @param {{signal?: AbortSignal, timeout?: number, needsLeader?: boolean}} [options]
 * @returns {Promise<any>}
 */
export async function call(path, body = {}, { signal, timeout = TIMEOUT_MS, needsLeader = true } = {}) {
  const deadline = AbortSignal.timeout(timeout);
  let response;
  let text;
  try {
    response = await post(path, [body], signal ? AbortSignal.any([signal, deadline]) : deadline, needsLeader);
    text = await response.text();
  } catch {
    signal?.throwIfAborted();
    throw new ApiError(Code.NETWORK, deadline.aborted ? 'the request timed out' : 'the connection failed');
  }
  signal?.throwIfAborted();
  let message;
  try {
    message = JSON.parse(text);
  } catch {
    throw new ApiError(Code.UNKNOWN, `unexpected response (HTTP ${response.status}): ${text.slice(0, 200)}`);
  }
  if (!response.ok) throw toError(message);
  return message;
}

/**
 * Maps items with a few calls at a time, because a browser opens only six HTTP/1.1 connections to a server.
 * @template T, R
 * @param {T[]} items
 * @param {(item: T) => Promise<R>} load
 * @returns {Promise<R[]>}
 */
export async function loadEach(items, load) {
  const results = [];
  let next = 0;
  const work = async () => {
    for (let index; (index = next++) < items.length;) results[index] = await load(items[index]);
  };
  await Promise.all([work(), work(), work()]);
  return results;
}
