// Reads keys, and writes them with a guard on their revision.
import { call } from './api.js';
import { fromBase64, prefixRange, toBase64 } from './bytes.js';

/** @import { Bytes } from './bytes.js' */
/**
 * @typedef {object} KeyValue
 * @property {Bytes} key
 * @property {Bytes} value
 * @property {string} mod_revision
 * @property {string} create_revision
 * @property {string} version
 * @property {string} [lease]
 * @property {string} [description] The readable form of a Kubernetes value.
 */

/** @typedef {{prefix: Bytes, revision: string, total: number, names: Bytes[]}} Preview names are the first keys. */

const WRITE_TIMEOUT_MS = 20_000;
const PREVIEW_KEYS = 10;

/** Dispatches "change" after each attempt to write, so that the views reload. */
export const keyEvents = new EventTarget();

/** @type {(kv: any) => KeyValue | null} */
const decode = kv => kv ? { ...kv, key: fromBase64(kv.key), value: fromBase64(kv.value) } : null;

/**
 * Returns null if the key does not exist.
 * @type {(key: Bytes, signal: AbortSignal, fields?: object) => Promise<KeyValue | null>}
 */
export async function readKey(key, signal, fields = {}) {
  const { header, kvs } = await call('kv/range', { key: toBase64(key), ...fields }, { signal });
  const kv = decode(kvs?.[0]);
  if (kv && /^k8s(\0|:enc:)/.test(kv.value)) {
    const version = { key: toBase64(key), revision: fields.revision ?? header.revision };
    // After a failure, such as a compaction between the two calls, the bytes can still be shown.
    kv.description = (await call('inspection/describe', version, { signal }).catch(() => ({}))).text;
    signal.throwIfAborted();
  }
  return kv;
}

async function transact(request) {
  try {
    return await call('kv/txn', request, { timeout: WRITE_TIMEOUT_MS });
  } finally {
    keyEvents.dispatchEvent(new Event('change'));
  }
}

/**
 * Puts or deletes a key only if it has not changed. A put keeps the key's lease.
 * @param {Bytes} key
 * @param {KeyValue | null} shown The version that the user saw, or null if the key must not exist.
 * @param {Bytes | null} value The new value, or null to delete the key.
 * @returns {Promise<{succeeded: boolean, current: KeyValue | null}>} current is set only after a conflict.
 */
export async function writeKey(key, shown, value) {
  const target = { key: toBase64(key) };
  const operation = value === null
    ? { request_delete_range: target }
    : { request_put: { ...target, value: toBase64(value), ignore_lease: Boolean(shown?.lease) } };
  const response = await transact({
    compare: [{ ...target, target: 'MOD', result: 'EQUAL', mod_revision: shown?.mod_revision ?? '0' }],
    success: [operation],
    failure: [{ request_range: target }],
  });
  return { succeeded: Boolean(response.succeeded), current: decode(response.responses[0].response_range?.kvs?.[0]) };
}

/** @type {(prefix: Bytes, signal: AbortSignal) => Promise<Preview>} */
export async function previewPrefix(prefix, signal) {
  const request = { ...prefixRange(prefix), keys_only: true, limit: PREVIEW_KEYS };
  const { header, count = 0, kvs = [] } = await call('kv/range', request, { signal });
  return { prefix, revision: header.revision, total: Number(count), names: kvs.map(kv => fromBase64(kv.key)) };
}

/**
 * Deletes the keys of a preview, unless a key with the prefix was created or changed after it.
 * @type {(preview: Preview) => Promise<{deleted: number, revision: string} | null>}
 */
export async function deletePrefix({ prefix, revision }) {
  const range = prefixRange(prefix);
  const { succeeded, header, responses } = await transact({
    compare: [{ ...range, target: 'MOD', result: 'LESS', mod_revision: String(BigInt(revision) + 1n) }],
    success: [{ request_delete_range: range }],
  });
  if (!succeeded) return null;
  return { deleted: Number(responses[0].response_delete_range.deleted ?? 0), revision: header.revision };
}
