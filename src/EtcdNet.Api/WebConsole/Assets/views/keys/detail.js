// Shows the selected key. A change by another client is announced but not shown until the user reloads, so that an
// edit or a delete is always guarded by the revision that the user saw.
import { count, leaseId, size } from '../../core/format.js';
import { readKey } from '../../core/keys.js';
import { latestOnly, poll } from '../../core/poll.js';
import { href } from '../../core/route.js';
import { fill, h, patch } from '../../ui/dom.js';
import { empty, errorNotice, errorState, loading, notice } from '../../ui/states.js';
import { button, shortKey } from '../../ui/widgets.js';
import { confirmDelete, openEditor } from './editor.js';
import { historyList } from './history.js';
import { valueViewer } from './value-viewer.js';

const POLL_MS = 3000;

/** @param {import('../../core/keys.js').KeyValue} kv */
function facts(kv) {
  const lease = kv.lease && leaseId(kv.lease);
  return h('dl.facts', null, Object.entries({
    'Size': size(kv.value.length),
    'Version': count(kv.version),
    'Modified at revision': kv.mod_revision,
    'Created at revision': kv.create_revision,
    'Lease': lease ? h('a.mono', { href: href('leases', { id: lease }) }, lease) : 'None',
  }).map(([name, value]) => h('div', null, h('dt', null, name), h('dd', null, value))));
}

/**
 * @param {import('../../core/bytes.js').Bytes} key
 * @param {AbortSignal} signal
 * @param {(tab?: string) => string} tabLink
 * @returns {{element: HTMLElement, reload: () => void, showTab: (tab?: string) => void}}
 */
export function createDetail(key, signal, tabLink) {
  const [header, messages, body] = [h('div'), h('div'), h('div.key-body', null, loading())];
  const nextBodySignal = latestOnly(signal);
  let shown; // Undefined until the key is loaded, and null if it does not exist.
  let tab;
  let isReloadDue = true;
  let hasReloaded = false;

  function renderHeader() {
    const tabItem = (label, name) => h('a', { href: tabLink(name), 'aria-current': name === tab && 'true' }, label);
    patch(header,
      h('div.card-header', null, h('h2.key', { tabindex: -1 }, shortKey(key, 2000)), shown && h('div.actions', null,
        button('Edit', () => openEditor(shown), { icon: 'edit' }),
        button('Delete', () => confirmDelete(shown), { icon: 'trash' }))),
      shown && facts(shown),
      h('nav.tabs', { 'aria-label': 'Key' }, tabItem('Value'), tabItem('History', 'history')));
  }

  function renderBody() {
    const bodySignal = nextBodySignal();
    if (tab === 'history') fill(body, historyList(key, shown, bodySignal));
    else if (shown) fill(body, valueViewer(shown));
    else fill(body, empty('file', 'This key does not exist', 'If it was deleted, its history may still be available.'));
  }

  const refresh = poll(signal, POLL_MS, async () => {
    const isReload = isReloadDue;
    isReloadDue = false;
    try {
      const current = await readKey(key, signal, { keys_only: !isReload });
      const hasChanged = shown === undefined || current?.mod_revision !== shown?.mod_revision;
      patch(messages, hasChanged && !isReload && notice('info', 'This key has changed.',
        current ? `It was written at revision ${current.mod_revision}.` : 'It was deleted.', button('Reload', reload)));
      if (!hasChanged || !isReload) return;
      shown = current;
      renderHeader();
      renderBody();
      // A reload can remove the button that had the focus.
      if (document.activeElement === document.body && hasReloaded) header.querySelector('h2').focus();
    } catch (error) {
      isReloadDue ||= isReload;
      if (shown === undefined) patch(body, errorState(error));
      else patch(messages, errorNotice(error));
    }
  });

  function reload() {
    isReloadDue = hasReloaded = true;
    refresh();
  }

  function showTab(name) {
    const hasChanged = name !== tab;
    tab = name;
    renderHeader();
    if (hasChanged && shown !== undefined) renderBody();
  }

  return { element: h('div.key-panel', null, header, messages, body), reload, showTab };
}
