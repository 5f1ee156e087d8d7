// Detects the format of a value and converts it for display and editing.
import { decodeText, encodeText, fromArray, hasHidden, hexByte } from './bytes.js';

/** @import { Bytes } from './bytes.js' */
/** @typedef {'text' | 'crlf' | 'hex'} Encoding How the editor represents a value. crlf is text with CRLF endings. */

export const HEX_ROW_BYTES = 16;
const PRETTY_LENGTH_MAX = 8 << 20;
const SPACED_HEX_BYTES_MAX = 64 << 10;
const BYTE_ORDER_MARK = '\xef\xbb\xbf';

// Templates, INI sections, log lines and IPv6 addresses also begin with a brace or a bracket.
const LIKE_JSON = /^\s*(\{(?![{%#])|\[\s*[{"]|\[[\d\s.]*,)/;

// Hidden characters that belong to ordinary text: the non-joiner, the joiner and the tags of a flag emoji.
const JOINERS = /[\u200c\u200d]|\u{1f3f4}[\u{e0030}-\u{e007a}]{3,7}\u{e007f}/gu;

/**
 * Splits a value into its byte order mark, which may be empty, and the rest.
 * @type {(bytes: Bytes) => [Bytes, Bytes]}
 */
export const splitMark = bytes =>
  bytes.startsWith(BYTE_ORDER_MARK) ? [BYTE_ORDER_MARK, bytes.slice(BYTE_ORDER_MARK.length)] : ['', bytes];

/**
 * Returns the syntax error if an edit breaks a JSON object or array, or if a new value only looks like one.
 * @type {(before: Bytes, after: Bytes) => string | null}
 */
export function brokenJson(before, after) {
  const [old, current] = [before, after].map(bytes => decodeText(splitMark(bytes)[1]));
  if (old === '') return LIKE_JSON.test(current ?? '') ? jsonError(current) : null;
  if (old === null || !/^\s*[[{]/.test(old) || jsonError(old)) return null;
  return current === null ? 'The value is not UTF-8' : jsonError(current);
}

function jsonError(text) {
  try {
    JSON.parse(text);
    return null;
  } catch (error) {
    return error.message;
  }
}

/**
 * Returns the value as text (null if it is binary) and as indented JSON (null if it is not JSON).
 * @type {(bytes: Bytes) => {text: string | null, json: string | null}}
 */
export function detect(bytes) {
  const text = /[\0-\x08\x0e-\x1a\x1c-\x1f]/.test(bytes) ? null : decodeText(bytes);
  return { text, json: text === null ? null : indentJson(text) };
}

/**
 * Indents a JSON object or array. Only white space changes, so large numbers and duplicate names are preserved.
 * @type {(text: string) => string | null}
 */
export function indentJson(text) {
  if (!/^\s*[[{]/.test(text) || jsonError(text)) return null;
  const token = /\[\s*\]|\{\s*\}|[[\]{},:"]|[^\s[\]{},:"]+/g;
  let output = '';
  let depth = 0;
  const newline = () => '\n' + '  '.repeat(depth);
  for (let match; (match = token.exec(text));) {
    const [found] = match;
    if (found === '"') {
      let end = token.lastIndex;
      while (text[end] !== '"') end += text[end] === '\\' ? 2 : 1;
      token.lastIndex = end + 1;
      output += text.slice(match.index, end + 1);
    } else if (found === '{' || found === '[') {
      depth++;
      output += found + newline();
    } else if (found === '}' || found === ']') {
      depth--;
      output += newline() + found;
    } else if (found === ',') {
      output += found + newline();
    } else {
      output += found === ':' ? ': ' : found.replace(/\s+/, '');
    }
    if (output.length > PRETTY_LENGTH_MAX) return null;
  }
  return output;
}

/**
 * Formats one row of a hex dump.
 * @type {(row: Bytes, offset: number) => string}
 */
export function hexRow(row, offset) {
  const digits = Array.from(row, byte => hexByte(byte.charCodeAt(0))).join(' ').padEnd(HEX_ROW_BYTES * 3);
  return `${offset.toString(16).padStart(8, '0')}  ${digits} ${row.replace(/[^ -~]/g, '.')}`;
}

/**
 * Chooses an encoding that a textarea preserves. A textarea normalizes line endings and hides control characters.
 * @type {(bytes: Bytes) => Encoding}
 */
export function editableEncoding(bytes) {
  const text = decodeText(splitMark(bytes)[1])?.replace(JOINERS, ' ');
  if (text === undefined) return 'hex';
  if (!hasHidden(text)) return 'text';
  return hasHidden(text.replaceAll('\r\n', '\n')) || /(?<!\r)\n/.test(text) ? 'hex' : 'crlf';
}

/** @type {(bytes: Bytes, encoding: Encoding) => string} */
export function toEditable(bytes, encoding) {
  if (encoding !== 'hex') return decodeText(bytes).replaceAll('\r\n', '\n');
  const digits = Array.from({ length: 256 }, (_, byte) => hexByte(byte));
  // A textarea with many lines and words takes seconds to lay out.
  const [rowBytes, separator] = bytes.length > SPACED_HEX_BYTES_MAX ? [256, ''] : [24, ' '];
  const rows = [];
  for (let start = 0; start < bytes.length; start += rowBytes) {
    rows.push(Array.from(bytes.slice(start, start + rowBytes), byte => digits[byte.charCodeAt(0)]).join(separator));
  }
  return rows.join('\n');
}

/**
 * Returns null if the text is not valid hex.
 * @type {(text: string, encoding: Encoding) => Bytes | null}
 */
export function fromEditable(text, encoding) {
  if (encoding !== 'hex') return encodeText(encoding === 'crlf' ? text.replaceAll('\n', '\r\n') : text);
  const digits = text.replace(/\s+/g, '');
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) return null;
  return fromArray(new Uint8Array(digits.length / 2).map((_, i) => parseInt(digits.slice(2 * i, 2 * i + 2), 16)));
}
