// Edits a value as text or hex without changing bytes that the user did not touch.
import { editableEncoding, fromEditable, splitMark, toEditable } from '../../core/value.js';
import { h, patch } from '../../ui/dom.js';
import { notice } from '../../ui/states.js';
import { muted, segmented } from '../../ui/widgets.js';

/** @import { Bytes } from '../../core/bytes.js' */

const LINE_ENDINGS = { text: 'LF', crlf: 'CRLF' };

/**
 * @param {Bytes} initial
 * @param {(problem?: HTMLElement) => void} report Shows or clears a problem with the input.
 * @returns {{element: HTMLElement, focus: () => void, read: () => Bytes | null}} read returns null for invalid input.
 */
export function createValueInput(initial, report) {
  const toolbar = h('div.input-header');
  const area = h('textarea.mono', {
    'aria-label': 'Value', rows: 14, spellcheck: 'false', autocapitalize: 'none',
    onpaste: event => receive(event.clipboardData), ondrop: event => receive(event.dataTransfer),
  });
  let encoding;
  let mark; // A byte order mark stays out of the textarea, where it could be deleted or displaced unseen.

  function setEncoding(chosen) {
    encoding = chosen;
    const isHex = encoding === 'hex';
    const hint = isHex ? 'Two digits per byte; spaces are ignored' : `UTF-8${mark && '; the byte order mark is kept'}`;
    area.classList.toggle('unwrapped', isHex);
    patch(toolbar, h('span', null, h('strong', null, 'Value'), ' ', muted(hint)),
      segmented('Encoding', ['Text', 'Hex'], isHex ? 'Hex' : 'Text', convert),
      !isHex && segmented('Line endings', Object.values(LINE_ENDINGS), LINE_ENDINGS[encoding],
        option => setEncoding(option === 'LF' ? 'text' : 'crlf')));
  }

  function show(bytes, chosen) {
    [mark, bytes] = chosen === 'hex' ? ['', bytes] : splitMark(bytes);
    area.value = toEditable(bytes, chosen);
    area.setSelectionRange(0, 0);
    setEncoding(chosen);
  }

  /** A textarea drops the carriage returns of pasted text. The first lines of a value choose its line endings. */
  function receive(data) {
    const text = data.getData('text/plain');
    if (encoding === 'hex' || !text.includes('\r')) return;
    const isCrlf = !/\r(?!\n)|(?<!\r)\n/.test(text);
    const rest = area.value.slice(0, area.selectionStart) + area.value.slice(area.selectionEnd);
    if (isCrlf && !(initial + rest).includes('\n')) setEncoding('crlf');
    if (isCrlf && encoding === 'crlf') return;
    report(notice('warning', 'The pasted line endings were changed.',
      `All lines of this value end with ${LINE_ENDINGS[encoding]}. Use Hex to mix line endings.`));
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
