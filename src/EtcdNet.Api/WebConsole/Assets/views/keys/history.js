// Lists the retained versions of a key. A version's value is read only when the user opens it.
import { call } from '../../core/api.js';
import { toBase64 } from '../../core/bytes.js';
import { count } from '../../core/format.js';
import { readKey } from '../../core/keys.js';
import { fill, h } from '../../ui/dom.js';
import { empty, errorNotice, loading } from '../../ui/states.js';
import { badge, button, muted } from '../../ui/widgets.js';
import { versionDiff } from './diff-view.js';
import { confirmRestore } from './editor.js';

/** @import { Bytes } from '../../core/bytes.js' */
/** @import { KeyValue } from '../../core/keys.js' */

const listVersions = (key, signal, fields) =>
  call('inspection/history', { key: toBase64(key), ...fields }, { signal });

/** Compares a version with the one before it. A deletion offers to restore the value that it removed. */
async function describeChange(key, shown, entry, signal) {
  const older = await listVersions(key, signal, { before_revision: entry.mod_revision, limit: 1 });
  const previous = entry.version === '1' ? undefined : older.versions?.[0];
  async function read(version) {
    if (!version?.version) return null;
    const isCompacted = BigInt(version.mod_revision) < BigInt(older.compact_revision ?? 0);
    const kv = await readKey(key, signal, { revision: isCompacted ? older.compact_revision : version.mod_revision });
    if (kv?.mod_revision !== version.mod_revision) throw new Error('this version has been compacted');
    return kv;
  }
  const [before, after] = await Promise.all([read(previous), read(entry)]);
  const isFirstRetained = !previous && entry.version !== '1';
  const earlier = after ?? before;
  return [
    earlier && earlier.mod_revision !== shown?.mod_revision && h('div', null,
      button(after ? 'Restore this version' : 'Restore the deleted value', () => confirmRestore(shown, earlier))),
    isFirstRetained && h('p.muted', null, 'The previous version has been compacted.'),
    !(isFirstRetained && !entry.version) && versionDiff(before, after),
  ];
}

function versionItem(key, shown, entry, signal, isOpen) {
  const content = h('div.version-body');
  async function ontoggle(event) {
    if (!event.target.open) return fill(content);
    fill(content, loading());
    fill(content, await describeChange(key, shown, entry, signal).catch(errorNotice));
  }
  const kind = !entry.version ? badge('Deleted', 'error') : entry.version === '1' && badge('Created', 'ok');
  return h('li', null, h('details', { ontoggle, open: isOpen },
    h('summary', null, h('strong', null, `Revision ${entry.mod_revision}`), ' ',
      entry.version && muted(`version ${count(entry.version)}`), ' ', kind),
    content));
}

/** @type {(key: Bytes, shown: KeyValue | null, signal: AbortSignal) => HTMLElement} */
export function historyList(key, shown, signal) {
  const list = h('ol.versions', { 'aria-label': 'Versions' });
  const footer = h('div');

  async function load(before, movesFocus) {
    fill(footer, loading());
    try {
      const { versions = [], more } = await listVersions(key, signal, { before_revision: before });
      const items = versions.map((entry, index) => versionItem(key, shown, entry, signal, !before && index === 0));
      list.append(...items);
      if (movesFocus) items[0]?.querySelector('summary').focus();
      fill(footer,
        !list.children.length && empty('clock', 'No history', 'The key never existed, or its history was compacted.'),
        more && h('div.pager', null, button('Load older versions', () => load(versions.at(-1).mod_revision, true))));
    } catch (error) {
      fill(footer, errorNotice(error, button('Retry', () => load(before, true))));
    }
  }

  load();
  return h('div.history', null, list, footer);
}
