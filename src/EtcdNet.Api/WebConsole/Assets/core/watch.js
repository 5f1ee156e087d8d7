// Watches a prefix and resumes from the last revision after a disconnect.
import { ApiError, Code, post, toError } from './api.js';
import { prefixEnd, toBase64 } from './bytes.js';
import { poll } from './poll.js';

/**
 * @typedef {object} WatchListener
 * @property {() => void} connected
 * @property {(events: any[]) => void} received
 * @property {(revision: string) => void} compacted Events before this revision may have been missed.
 * @property {(error: ApiError) => void} interrupted The watch will reconnect.
 * @property {(error: ApiError) => void} failed The watch has ended.
 */

const RETRY_MS = 1000;
const CONNECT_TIMEOUT_MS = 10_000;

/**
 * Watches until the signal is aborted. The connection is closed while the page is hidden.
 * @type {(prefix: import('./bytes.js').Bytes, signal: AbortSignal, listener: WatchListener) => void}
 */
export function watchPrefix(prefix, signal, listener) {
  const range = { key: toBase64(prefix || '\0'), range_end: toBase64(prefixEnd(prefix)), progress_notify: true };
  let next = 0n;

  /** Handles one response, and returns false if the watch must be created again. */
  function handle(result) {
    if (result.compact_revision) {
      next = BigInt(result.compact_revision);
      listener.compacted(result.compact_revision);
      return false;
    }
    if (result.canceled) throw toError({ message: result.cancel_reason ?? 'the member canceled the watch' });
    const revision = BigInt(result.events?.at(-1).kv.mod_revision ?? result.header.revision);
    // The first response of a resumed watch has the current revision, but older events still follow.
    if (revision >= next && (!result.created || next === 0n)) next = revision + 1n;
    if (result.created) listener.connected();
    if (result.events) listener.received(result.events);
    return true;
  }

  poll(signal, RETRY_MS, async () => {
    const connection = new AbortController();
    const close = () => connection.abort();
    const timer = setTimeout(close, CONNECT_TIMEOUT_MS);
    document.addEventListener('visibilitychange', close, { signal: connection.signal });
    try {
      const request = { create_request: { ...range, start_revision: String(next) } };
      const response = await post('watch', request, AbortSignal.any([signal, connection.signal]), true);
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
