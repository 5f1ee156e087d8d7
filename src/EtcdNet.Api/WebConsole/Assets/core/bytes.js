// Converts between bytes and text. Keys and values are not necessarily UTF-8.

/**
 * A string with one character (U+0000 to U+00FF) per byte. It sorts in key order and can be a Map key.
 * @typedef {string} Bytes
 */

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

// A valid multibyte UTF-8 sequence, or else one invalid byte.
const NON_ASCII = new RegExp([
  '[\\xc2-\\xdf][\\x80-\\xbf]',
  '(?:\\xe0[\\xa0-\\xbf]|\\xed[\\x80-\\x9f]|[\\xe1-\\xec\\xee\\xef][\\x80-\\xbf])[\\x80-\\xbf]',
  '(?:\\xf0[\\x90-\\xbf]|[\\xf1-\\xf3][\\x80-\\xbf]|\\xf4[\\x80-\\x8f])[\\x80-\\xbf]{2}',
  '[\\x80-\\xff]',
].join('|'), 'g');

// Control and format characters (including bidi controls and the BOM) and invalid bytes, except tab and line feed.
const HIDDEN = /((?:(?![\t\n])[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]){1,1024})/gu;
const ESCAPES = new Map([['\n', '\\n'], ['\r', '\\r'], ['\t', '\\t'], ['\\', '\\\\']]);
const UNESCAPES = new Map([...ESCAPES].map(([character, escape]) => [escape, character]));
const INVALID_BYTE_BASE = 0xdc00;

/** @type {(base64?: string) => Bytes} */
export const fromBase64 = (base64 = '') => atob(base64);

/** @type {(bytes: Bytes) => string} */
export const toBase64 = bytes => btoa(bytes);

/** @type {(byte: number) => string} */
export const hexByte = byte => byte.toString(16).padStart(2, '0');

/** @param {Bytes} bytes */
export function toArray(bytes) {
  const array = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
  return array;
}

/** @type {(array: Uint8Array) => Bytes} */
export function fromArray(array) {
  let bytes = '';
  for (let i = 0; i < array.length; i += 8192) bytes += String.fromCharCode.apply(null, array.subarray(i, i + 8192));
  return bytes;
}

/** @type {(text: string) => Bytes} */
export const encodeText = text => fromArray(new TextEncoder().encode(text));

/**
 * Decodes UTF-8 and keeps a BOM. Returns null if the bytes are not valid UTF-8.
 * @type {(bytes: Bytes) => string | null}
 */
export function decodeText(bytes) {
  try {
    return decoder.decode(toArray(bytes));
  } catch {
    return null;
  }
}

/**
 * Decodes UTF-8 for display. An invalid byte becomes a lone surrogate, which is later shown as \xNN.
 * @type {(bytes: Bytes) => string}
 */
export function decodeLossless(bytes) {
  return decodeText(bytes) ?? bytes.replace(NON_ASCII, sequence =>
    sequence.length > 1 ? decodeText(sequence) : String.fromCharCode(INVALID_BYTE_BASE + sequence.charCodeAt(0)));
}

/** @param {string} character */
function escapeCharacter(character) {
  const code = character.codePointAt(0);
  const isByte = code < 0x80 || (code >= INVALID_BYTE_BASE + 0x80 && code <= INVALID_BYTE_BASE + 0xff);
  return ESCAPES.get(character) ?? (isByte ? `\\x${hexByte(code & 0xff)}` : `\\u{${code.toString(16)}}`);
}

/**
 * Splits text into parts. The parts at even indexes are printable, and the others are escapes of hidden characters.
 * @type {(text: string) => string[]}
 */
export const splitHidden = text =>
  text.split(HIDDEN).map((part, index) => index % 2 ? Array.from(part, escapeCharacter).join('') : part);

/** @type {(text: string) => boolean} */
export const hasHidden = text => text.search(HIDDEN) >= 0;

/** @type {(text: string) => string} */
export const escapeHidden = text => hasHidden(text) ? splitHidden(text).join('') : text;

/**
 * Formats bytes as one line of printable text. {@link parseKey} is the inverse.
 * @type {(bytes: Bytes) => string}
 */
export const formatKey = bytes => escapeHidden(decodeLossless(bytes).replace(/[\\\n\t]|^ | $/g, escapeCharacter));

/**
 * Formats the name of a user or a role, with escapes for the white space that a reader would miss.
 * @type {(name: string) => string}
 */
export const formatName = name => name.replace(/^ | $|(?<= ) |[^\S ]/g, escapeCharacter);

/**
 * Parses text with the escapes \\, \n, \r, \t, \xNN and \u{N}. Any other backslash is literal.
 * @type {(text: string) => Bytes}
 */
export function parseKey(text) {
  return encodeText(text).replace(/\\(?:[\\nrt]|x([0-9a-fA-F]{2})|u\{([0-9a-fA-F]{1,5})\})/g, (escape, byte, code) => {
    if (byte) return String.fromCharCode(parseInt(byte, 16));
    return code ? encodeText(String.fromCodePoint(parseInt(code, 16))) : UNESCAPES.get(escape);
  });
}

/**
 * Returns the range end that selects all keys with a prefix.
 * @type {(prefix: Bytes) => Bytes}
 */
export function prefixEnd(prefix) {
  for (let i = prefix.length - 1; i >= 0; i--) {
    const byte = prefix.charCodeAt(i);
    if (byte < 0xff) return prefix.slice(0, i) + String.fromCharCode(byte + 1);
  }
  return '\0';
}

/**
 * Returns the fields of a request that select all keys with a prefix.
 * @type {(prefix: Bytes) => {key: string, range_end: string}}
 */
export const prefixRange = prefix => ({ key: toBase64(prefix || '\0'), range_end: toBase64(prefixEnd(prefix)) });
