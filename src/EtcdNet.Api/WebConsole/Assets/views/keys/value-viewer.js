// Shows a value in one of several formats. A large value is rendered in parts, so that the page stays responsive.
import { decodeLossless, splitHidden, toArray } from '../../core/bytes.js';
import { percent } from '../../core/format.js';
import { detect, HEX_ROW_BYTES, hexRow } from '../../core/value.js';
import { fill, h, patch } from '../../ui/dom.js';
import { button, download, muted, segmented } from '../../ui/widgets.js';

/** @import { KeyValue } from '../../core/keys.js' */

const TEXT_PART = 64 << 10;
const BINARY_PART = 8 << 10;
const HIGHLIGHTS_MAX = 4000;
const JSON_TOKEN = /("(?:[^"\\\n]|\\.)*"(?::)?|-?\d[\d.eE+-]*|true|false|null)/;

/**
 * Renders text and marks the escapes of hidden characters, which distinguishes them from literal backslashes.
 * @param {string} text
 */
export const markedText = text => splitHidden(text).map((part, i) => i % 2 ? h('span.escape', null, part) : part);

function highlightJson(text) {
  const parts = text.split(JSON_TOKEN);
  if (parts.length > HIGHLIGHTS_MAX) return markedText(text);
  const kind = token => token.endsWith(':') ? 'name' : token.startsWith('"') ? 'string' : 'literal';
  return parts.map((part, i) => i % 2 ? h(`span.json-${kind(part)}`, null, markedText(part)) : markedText(part));
}

/** Renders the part of the source that begins at start, and returns where it ends. A part never splits a character. */
function renderPart(format, source, start, isBinary) {
  let end = Math.min(source.length, start + (format === 'Hex' || isBinary ? BINARY_PART : TEXT_PART));
  if (format === 'Hex') {
    let rows = '';
    for (let i = start; i < end; i += HEX_ROW_BYTES) rows += `${hexRow(source.slice(i, i + HEX_ROW_BYTES), i)}\n`;
    return { end, content: rows };
  }
  const continuation = format === 'Text' ? /^[\x80-\xbf]{0,3}/ : /^[\udc00-\udfff]?/;
  end += continuation.exec(source.slice(end, end + 3))[0].length;
  const part = source.slice(start, end);
  if (format === 'Text') return { end, content: markedText(decodeLossless(part)) };
  return { end, content: format === 'JSON' && source.length <= TEXT_PART ? highlightJson(part) : markedText(part) };
}

/** @param {KeyValue} kv */
function downloadValue({ key, value }) {
  const name = key.slice(key.lastIndexOf('/') + 1).slice(0, 100) || 'value';
  download(new Blob([toArray(value)], { type: 'application/octet-stream' }), name);
}

/** @param {KeyValue} kv */
export function valueViewer(kv) {
  if (!kv.value) return h('p.muted.padded', null, 'The value is empty.');
  const { text, json } = detect(kv.value);
  const sources = { Kubernetes: kv.description, Text: kv.value, JSON: json, Hex: kv.value };
  const [toolbar, footer] = [h('div.toolbar'), h('div')];
  const output = h('pre.value', { tabindex: 0, role: 'region', 'aria-label': 'Value' });

  function append(format, start) {
    const source = sources[format];
    const { end, content } = renderPart(format, source, start, format === 'Text' && text === null);
    output.append(h('span', null, content));
    if (end === source.length && footer.contains(document.activeElement)) output.focus();
    patch(footer, end < source.length && h('div.pager', null,
      muted(`Showing the first ${percent(end / source.length)}`), button('Show more', () => append(format, end))));
  }

  function show(format) {
    patch(toolbar, segmented('Format', Object.keys(sources).filter(name => sources[name]), format, show),
      button('Download', () => downloadValue(kv), { icon: 'download', class: 'quiet' }));
    output.classList.toggle('hex', format === 'Hex');
    fill(output);
    append(format, 0);
  }

  show(kv.description ? 'Kubernetes' : json ? 'JSON' : text === null ? 'Hex' : 'Text');
  return [toolbar, output, footer];
}
