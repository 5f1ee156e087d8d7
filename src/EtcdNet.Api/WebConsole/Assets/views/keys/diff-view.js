// Shows the difference between two values.
import { encodeText } from '../../core/bytes.js';
import { diffLines } from '../../core/diff.js';
import { detect, HEX_ROW_BYTES, hexRow } from '../../core/value.js';
import { h } from '../../ui/dom.js';
import { markedText } from './value-viewer.js';

/** @import { Bytes } from '../../core/bytes.js' */
/** @import { KeyValue } from '../../core/keys.js' */

const ROWS_MAX = 300;
const TAGS = { added: 'ins', removed: 'del', same: 'span', gap: 'span' };
const SIGNS = { added: '+', removed: '−', same: ' ', gap: '⋯' };

/** Splits text into lines, and long lines into several. Each line keeps its line feed. */
const textLines = text => text.match(/[^\n]{1,240}\n?|\n/gu) ?? [];
const hexLines = bytes => bytes.match(new RegExp(`[^]{1,${HEX_ROW_BYTES}}`, 'g')) ?? [];

/**
 * Compares two stored versions, by their descriptions unless that would hide the difference.
 * @type {(before: KeyValue | null, after: KeyValue | null) => HTMLElement}
 */
export function versionDiff(before, after) {
  const isDescribed = [before, after].every(kv => !kv || kv.description) && before?.description !== after?.description;
  const content = kv => !kv ? '' : isDescribed ? encodeText(kv.description) : kv.value;
  return diffView(content(before), content(after));
}

/** @type {(before: Bytes, after: Bytes) => HTMLElement} */
export function diffView(before, after) {
  if (before === after) return h('p.muted', null, after ? 'The value is unchanged.' : 'The value is empty.');
  const sides = [before, after].map(bytes => ({ bytes, ...detect(bytes) }));
  const isBinary = sides.some(side => side.text === null);
  // If only the white space of JSON differs, indenting it would hide the difference.
  const isJson = sides.every(side => side.json || !side.bytes) && sides[0].json !== sides[1].json;
  const [old, current] = sides.map(side =>
    isBinary ? hexLines(side.bytes) : textLines(isJson ? side.json ?? '' : side.text));
  const { rows, isTruncated } = diffLines(old, current, ROWS_MAX);
  const content = ({ line, index }) =>
    isBinary ? hexRow(line, index * HEX_ROW_BYTES) : markedText(line.replace(/\n$/, ''));
  const hasNewEnding = !isBinary && before && after && before.endsWith('\n') !== after.endsWith('\n');
  return h('div.diff-view', null,
    h('div.diff', { tabindex: 0, role: 'group', 'aria-label': 'Changes' }, rows.map(row =>
      h(`${TAGS[row.kind]}.diff-row`, null,
        h('span.diff-sign', null, SIGNS[row.kind]), h('span', null, row.kind !== 'gap' && content(row))))),
    hasNewEnding && h('p.muted', null, `The final line break is ${after.endsWith('\n') ? 'added' : 'removed'}.`),
    isTruncated && h('p.muted', null, 'The change is too large to show completely.'));
}
