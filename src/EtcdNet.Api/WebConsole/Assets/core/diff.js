// Compares two lists of lines in bounded time and memory.

/** @typedef {{kind: 'same' | 'added' | 'removed' | 'gap', line: string, index: number}} DiffRow */

const CELLS_MAX = 1_000_000;
const CONTEXT = 3;

/**
 * Returns the changed lines with some context. If an exact comparison would be too expensive, everything between the
 * first and the last difference is reported as replaced.
 * @type {(before: string[], after: string[], rowsMax: number) => {rows: DiffRow[], isTruncated: boolean}}
 */
export function diffLines(before, after, rowsMax) {
  let start = 0;
  while (start < before.length && start < after.length && before[start] === after[start]) start++;
  let tail = 0;
  while (tail < Math.min(before.length, after.length) - start && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const removed = before.slice(start, before.length - tail);
  const added = after.slice(start, after.length - tail);
  if (removed.length + added.length === 0) return { rows: [], isTruncated: false };

  const toRows = (kind, lines, first) => lines.map((line, i) => ({ kind, line, index: first + i }));
  const isExact = (removed.length + 1) * (added.length + 1) <= CELLS_MAX;
  const half = rowsMax / 2 - CONTEXT;
  const middle = isExact
    ? align(removed, added, start)
    : [...toRows('removed', removed.slice(0, half), start), ...toRows('added', added.slice(0, half), start)];
  const isCut = !isExact && Math.max(removed.length, added.length) > half;
  const first = Math.max(0, start - CONTEXT);
  const end = after.length - tail;
  const rows = collapse([
    ...toRows('same', after.slice(first, start), first),
    ...middle,
    ...toRows('same', isCut ? [] : after.slice(end, end + CONTEXT), end),
  ]);
  return { rows: rows.slice(0, rowsMax), isTruncated: isCut || rows.length > rowsMax };
}

/**
 * Aligns two lists by their longest common subsequence.
 * @type {(before: string[], after: string[], offset: number) => DiffRow[]}
 */
function align(before, after, offset) {
  const width = after.length + 1;
  const common = new Uint16Array((before.length + 1) * width);
  for (let i = before.length - 1; i >= 0; i--) {
    for (let j = after.length - 1; j >= 0; j--) {
      const cell = i * width + j;
      common[cell] = before[i] === after[j]
        ? common[cell + width + 1] + 1
        : Math.max(common[cell + width], common[cell + 1]);
    }
  }
  const rows = [];
  for (let i = 0, j = 0; i < before.length || j < after.length;) {
    if (before[i] === after[j]) {
      rows.push({ kind: 'same', line: before[i++], index: offset + j++ });
    } else if (j === after.length || (i < before.length && common[(i + 1) * width + j] >= common[i * width + j + 1])) {
      rows.push({ kind: 'removed', line: before[i], index: offset + i++ });
    } else {
      rows.push({ kind: 'added', line: after[j], index: offset + j++ });
    }
  }
  return rows;
}

/**
 * Replaces each long run of unchanged rows with a gap.
 * @type {(rows: DiffRow[]) => DiffRow[]}
 */
function collapse(rows) {
  const kept = [];
  rows.forEach((row, i) => {
    if (rows.slice(Math.max(0, i - CONTEXT), i + CONTEXT + 1).some(near => near.kind !== 'same')) kept.push(row);
    else if (kept.at(-1)?.kind !== 'gap') kept.push({ kind: 'gap', line: '', index: row.index });
  });
  return kept;
}
