// Exports keys in the format of "etcdnet dump". DumpWriter in the Cli project defines it.
import { call, Code } from './api.js';
import { decodeText, fromBase64, prefixRange, toBase64 } from './bytes.js';

const ENCODING_CHECK = '\u00e9\u20ac\u4e2d\u{1f600}';
const NON_ASCII = /[^\0-\x7f]/;
const PAGE_LENGTH = 4 << 20;
const PAGE_KEYS_MAX = 2000;
const TIMEOUT_MS = 60_000;

const toAscii = json =>
  json.replace(/[^\0-~]/g, character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);

function field(name, base64) {
  const text = decodeText(fromBase64(base64));
  return text === null || text.includes('\0') ? { [`${name}_base64`]: base64 } : { [name]: text };
}

const toEntry = ({ key, value, lease }) => JSON.stringify(
  { ...field('key', key), ...field('value', value), lease: lease && BigInt.asUintN(64, BigInt(lease)).toString(16) });

/** Reads pages whose number of keys follows the size of the values. */
async function* readPages(prefix, revision, signal) {
  const request = { ...prefixRange(prefix), revision, limit: 4 };
  for (;;) {
    let page;
    try {
      page = await call('kv/range', request, { signal, timeout: TIMEOUT_MS });
    } catch (error) {
      if (error.code !== Code.RESOURCE_EXHAUSTED || request.limit === 1) throw error;
      request.limit = Math.ceil(request.limit / 8);
      continue;
    }
    if (page.kvs) yield page.kvs;
    if (!page.more) return;
    const length = page.kvs.reduce((sum, { key, value = '' }) => sum + key.length + value.length, 0);
    request.key = toBase64(`${fromBase64(page.kvs.at(-1).key)}\0`);
    request.limit = Math.min(PAGE_KEYS_MAX, Math.ceil(request.limit * Math.min(4, PAGE_LENGTH / length)));
  }
}

/**
 * Exports the keys of a preview, as they were at its revision.
 * @param {import('./keys.js').Preview} preview
 * @param {AbortSignal} signal
 * @param {(done: number) => void} onprogress
 * @returns {Promise<Blob>}
 */
export async function dumpPrefix({ prefix, revision }, signal, onprogress) {
  const parts = [`{"format":"etcdnet-dump-1","revision":${revision},"keys":[`];
  let done = 0;
  const header = field('prefix', toBase64(prefix));
  let hasUnicode = NON_ASCII.test(header.prefix ?? '');
  for await (const kvs of readPages(prefix, revision, signal)) {
    const lines = kvs.map(toEntry).join(',\n');
    hasUnicode ||= NON_ASCII.test(lines);
    // The browser can move a Blob to the disk, unlike a string.
    parts.push(new Blob([done ? ',\n' : '\n', toAscii(lines)]));
    onprogress(done += kvs.length);
  }
  if (hasUnicode) header.encoding_check = ENCODING_CHECK;
  parts.push(`\n],"header":${toAscii(JSON.stringify(header))}}\n`);
  return new Blob(parts, { type: 'application/json' });
}
