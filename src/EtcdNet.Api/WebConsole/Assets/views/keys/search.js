// Lists the existing or deleted keys whose names contain a text. It takes the place of the tree.
import { call } from '../../core/api.js';
import { decodeText, encodeText, fromBase64, toBase64 } from '../../core/bytes.js';
import { count, plural } from '../../core/format.js';
import { h } from '../../ui/dom.js';
import { empty, live } from '../../ui/states.js';
import { keyText } from '../../ui/widgets.js';

/** @import { Bytes } from '../../core/bytes.js' */

const TIMEOUT_MS = 60_000;

/** Returns the text with its accents decomposed or composed, if that changes it. The member cannot normalize text. */
function otherForm(bytes) {
  const text = decodeText(bytes) ?? '';
  return encodeText(['NFC', 'NFD'].map(form => text.normalize(form)).find(other => other !== text) ?? '');
}

/**
 * @param {{prefix: Bytes, text: Bytes, deleted: boolean}} query
 * @param {AbortSignal} signal
 * @param {(key: Bytes) => string} link
 * @returns {{element: HTMLElement, reload: () => void, select: (key: Bytes) => void}}
 */
export function createSearch({ prefix, text, deleted }, signal, link) {
  let selected;

  function item(entry) {
    const key = fromBase64(entry.name);
    return h('li', { key }, h('a', { href: link(key), 'aria-current': key === selected && 'true' },
      keyText(key), deleted && h('span.detail', null, ` Deleted at revision ${entry.mod_revision}`)));
  }

  function render({ entries, total }) {
    if (!entries) {
      return deleted
        ? empty('trash', 'No deleted keys', 'No matching key that you may read was deleted since the last compaction.')
        : empty('key', 'No matches', 'No key that you may read here has this text in its name.');
    }
    const summary = entries.length < Number(total)
      ? `Showing ${count(entries.length)} of ${plural(total, 'key')}. Narrow the search to see the others.`
      : plural(total, 'key');
    return h('div.matches', null,
      h('p.detail', { role: 'status' }, summary), h('ol', { 'aria-label': 'Matches' }, entries.map(item)));
  }

  const request = {
    prefix: toBase64(prefix), text: toBase64(text), equivalent_text: toBase64(otherForm(text)), deleted,
  };
  const load = () => call('inspection/search', request, { signal, timeout: TIMEOUT_MS });
  const { element, refresh, redraw } = live(signal, Infinity, load, render);
  function select(key) {
    selected = key;
    redraw();
  }
  return { element, reload: refresh, select };
}
