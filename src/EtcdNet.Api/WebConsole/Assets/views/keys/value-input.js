// Edits a value as text or hex without changing bytes that the user did not touch.
import { editableEncoding, fromEditable, splitMark, toEditable } from '../../core/value.js';
import { h, patch } from '../../ui/dom.js';
import { notice } from '../../ui/states.js';
import { muted, segmented } from '../../ui/widgets.js';

/** @import { Bytes } from '../../core/bytes.js' */

const HINTS = { text: 'UTF-8', crlf: 'UTF-8 with CRLF line endings', hex: 'Two digits per byte; spaces are ignored' };

/**
 * @param {Bytes} initial
 * @param {(problem?: HTMLElement) => void} report Shows or clears a problem with the input.
 * @returns {{element: HTMLElement, focus: () => void, read: () => Bytes | null}} read returns null for invalid input.
 */
export function createValueInput(initial, report) {
  const toolbar = h('div.input-header');
  const area = h('textarea.mono', { 'aria-label': 'Value', rows: 14, spellcheck: 'false', autocapitalize: 'none' });
  let encoding;
  let mark; // A byte order mark stays out of the textarea, where it could be deleted or displaced unseen.

  function show(bytes, chosen) {
    encoding = chosen;
    [mark, bytes] = encoding === 'hex' ? ['', bytes] : splitMark(bytes);
    const hint = HINTS[encoding] + (mark && '; the byte order mark is kept');
    area.classList.toggle('unwrapped', encoding === 'hex');
    area.value = toEditable(bytes, encoding);
    area.setSelectionRange(0, 0);
    patch(toolbar, h('span', null, h('strong', null, 'Value'), ' ', muted(hint)),
      segmented('Encoding', ['Text', 'Hex'], encoding === 'hex' ? 'Hex' : 'Text', convert));
  }

  function read() {
    const bytes = fromEditable(area.value, encoding);
    report(bytes === null && notice('error', 'Invalid hex.', 'Enter two hexadecimal digits for each byte.'));
    return bytes === null ? null : mark + bytes;
  }

  function convert(option) {
    const bytes = read();
    if (bytes === null) return;
    const chosen = option === 'Hex' ? 'hex' : editableEncoding(bytes);
    if (option === 'Hex' || chosen !== 'hex') return show(bytes, chosen);
    report(notice('warning', 'This value can only be edited as hex.',
      'It contains invalid UTF-8, hidden characters or mixed line endings.'));
  }

  show(initial, editableEncoding(initial));
  return { element: h('div', null, toolbar, area), focus: () => area.focus(), read };
}
