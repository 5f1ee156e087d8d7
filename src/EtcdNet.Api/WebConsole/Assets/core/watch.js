// Watches the readable keys of a prefix and resumes from the last revision after a disconnect.
import { ApiError, call, Code, post, toError } from './api.js';
import { prefixRange, toBase64 } from './bytes.js';
import { poll } from './poll.js';

/**
 * How far a watch has come. A new watch needs only the prefix.
 * @typedef {object} WatchPosition
 * @property {import('./bytes.js').Bytes} prefix
 * @property {string} [history]
 * @property {{range: object, next: bigint}[]} [parts] The watched ranges and their next revisions.
 * @property {boolean} [isPartial] Whether the user may read only some keys of the prefix.
 */
/**
 * @typedef {object} WatchListener
 * @property {() => void} connected
 * @property {(events: any[]) => void} received
 * @property {(reason: string) => void} missed Events may have been missed. The watch continues.
 * @property {(error: ApiError) => void} interrupted The watch will reconnect.
 * @property {(error: ApiError) => void} failed The watch has ended.
 */

const RETRY_MS = 1000;
const CONNECT_TIMEOUT_MS = 10_000;

/** Sets the position of a new watch, and of one whose revisions belong to a store that was replaced. */
async function locate(position, signal, listener) {
  const prefix = toBase64(position.prefix);
  // This read is linearizable, so a member that is only behind does not seem to have gone back.
  const { revision } = await call('inspection/browse', { prefix, limit: 1 }, { signal });
  const { history, readable } = await call('inspection/session', { prefix }, { signal });
  const next = BigInt(revision) + 1n;
  if (position.parts) {
    if (history === position.history && position.parts.every(part => part.next <= next)) return;
    listener.missed('The store was restored or replaced, which may have undone the earlier events. '
      + `The watch resumed after revision ${revision}.`);
  }
  // If nothing is readable, the member rejects the whole prefix.
  const whole = prefixRange(position.prefix);
  const parts = (readable ?? [whole]).map(range => ({ range, next }));
  const isPartial = parts[0].range.key !== whole.key || parts[0].range.range_end !== whole.range_end;
  Object.assign(position, { history, parts, isPartial });
}

/**
 * Watches until the signal is aborted, and advances the position. The connection is closed while the page is hidden.
 * @type {(position: WatchPosition, signal: AbortSignal, listener: WatchListener) => void}
 */
export function watchPrefix(position, signal, listener) {
  /** Handles one response, and returns false if the watch must be created again. */
  function handle(result) {
    const part = position.parts[result.watch_id - 1];
    if (result.compact_revision) {
      part.next = BigInt(result.compact_revision);
      listener.missed(
        `The history before revision ${part.next} was compacted while the watch was behind. It resumed there.`);
      return false;
    }
    if (result.canceled) throw toError({ message: result.cancel_reason ?? 'the member canceled the watch' });
    const revision = BigInt(result.events?.at(-1).kv.mod_revision ?? result.header.revision);
    // The first response has the current revision, but older events may still follow.
    if (result.created) listener.connected();
    else if (revision >= part.next) part.next = revision + 1n;
    if (result.events) listener.received(result.events);
    return true;
  }

  poll(signal, RETRY_MS, async () => {
    const connection = new AbortController();
    const close = () => connection.abort();
    let timer;
    document.addEventListener('visibilitychange', close, { signal: connection.signal });
    try {
      await locate(position, signal, listener);
      timer = setTimeout(close, CONNECT_TIMEOUT_MS);
      const requests = position.parts.map(({ range, next }, index) =>
        ({ create_request: { ...range, watch_id: index + 1, start_revision: String(next), progress_notify: true } }));
      const response = await post('watch', requests, AbortSignal.any([signal, connection.signal]), true);
      for await (const line of readLines(response)) {
        clearTimeout(timer);
        signal.throwIfAborted();
        const message = JSON.parse(line);
        if (!message.result) throw toError(message.error ?? message);
        if (!handle(message.result)) return 0;
      }
      throw new ApiError(Code.NETWORK, 'the member closed the connection');
    } catch (cause) {
      if (signal.aborted || document.hidden) return 0;
      const error = cause instanceof ApiError ? cause : new ApiError(Code.NETWORK, 'the connection failed');
      if (!error.isDenied && !error.needsLogin) return listener.interrupted(error);
      listener.failed(error);
      return Infinity;
    } finally {
      clearTimeout(timer);
      close();
    }
  });
}

/** @param {Response} response */
async function* readLines(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let partial = '';
  for (let chunk; !(chunk = await reader.read()).done;) {
    const lines = chunk.value.split('\n');
    lines[0] = partial + lines[0];
    partial = lines.pop();
    yield* lines.filter(Boolean);
  }
  if (partial) yield partial;
}
