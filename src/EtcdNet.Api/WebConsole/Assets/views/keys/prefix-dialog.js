// The dialogs that export and delete the keys with a prefix. Both act on exactly the keys of their preview.
import { formatKey, parseKey } from '../../core/bytes.js';
import { dumpPrefix } from '../../core/dump.js';
import { count, plural } from '../../core/format.js';
import { deletePrefix, previewPrefix } from '../../core/keys.js';
import { latestOnly } from '../../core/poll.js';
import { openDialog, submitDialog } from '../../ui/dialog.js';
import { fill, h } from '../../ui/dom.js';
import { errorNotice, loading, notice } from '../../ui/states.js';
import { button, download, keyText, muted, toast } from '../../ui/widgets.js';

/** @import { Bytes } from '../../core/bytes.js' */

const describe = ({ revision, total, names }) => [
  h('p', null, h('strong', null, plural(total, 'key')), ` at revision ${revision}`),
  h('ul.plain-list', { 'aria-label': 'Preview' }, names.map(name => h('li', null, keyText(name))),
    total > names.length && h('li.muted', null, `and ${count(total - names.length)} more`)),
];

async function exportKeys(preview, signal, messages) {
  const progress = muted('Exporting…');
  fill(messages, h('div.loading', { role: 'status' }, h('span.spinner'), progress));
  try {
    const dump = await dumpPrefix(preview, signal, done => fill(progress, `Exported ${plural(done, 'key')}…`));
    const name = preview.prefix.replace(/[^\w.]+/g, '-').replace(/^[-.]+|-$/g, '').slice(0, 100) || 'keys';
    download(dump, `${name}-${preview.revision}.json`);
    fill(messages, notice('info', `Exported ${plural(preview.total, 'key')}.`, 'etcdnet load reads the file.'));
  } catch (error) {
    if (!signal.aborted) fill(messages, errorNotice(error));
  }
}

/** @type {(title: string, prefix: Bytes, mayDelete: boolean) => void} */
function openPrefixDialog(title, prefix, mayDelete) {
  const nextSignal = latestOnly();
  const [messages, summary, actions] = [h('div'), h('div.stack'), h('div.dialog-actions')];
  const input = h('input.mono', {
    spellcheck: 'false', autocomplete: 'off', required: mayDelete, placeholder: !mayDelete && 'All keys',
    value: formatKey(prefix), oninput: () => show(null),
  });
  const form = h('form.inline-form', { onsubmit: load },
    h('label.field', null, 'Prefix', input), button('Preview', null, { type: 'submit' }));
  const dialog = openDialog(title, form, messages, summary, actions);
  dialog.addEventListener('close', nextSignal);

  /** Shows a preview and its actions, or removes them. */
  function show(preview) {
    nextSignal();
    fill(messages);
    fill(summary, preview && describe(preview));
    fill(actions, button('Close', () => dialog.close(), { autofocus: true }), preview?.total > 0 && [
      button('Export', () => save(preview), { class: !mayDelete && 'primary' }),
      mayDelete && button(`Delete ${plural(preview.total, 'key')}`,
        () => submitDialog(dialog, messages, () => remove(preview)), { class: 'danger' }),
    ]);
  }

  async function load() {
    show(null);
    const signal = nextSignal();
    fill(summary, loading());
    try {
      show(await previewPrefix(parseKey(input.value), signal));
    } catch (error) {
      if (!signal.aborted) fill(summary, errorNotice(error));
    }
  }

  async function save(preview) {
    const [signal, deletion] = [nextSignal(), actions.querySelector('.danger')];
    // A deletion closes the dialog, which would cancel the export of the keys that it deleted.
    deletion?.toggleAttribute('disabled', true);
    await exportKeys(preview, signal, messages);
    if (!signal.aborted) deletion?.toggleAttribute('disabled', false);
  }

  async function remove(preview) {
    const result = await deletePrefix(preview);
    if (result) return toast(`Deleted ${plural(result.deleted, 'key')} at revision ${result.revision}.`);
    show(null);
    return notice('error', 'Conflict.',
      'A key was created or changed after the preview. Nothing was deleted. Select Preview again.');
  }

  if (input.checkValidity()) load();
  else show(null);
}

/** @param {Bytes} prefix */
export const openExport = prefix => openPrefixDialog('Export keys', prefix, false);

/** @param {Bytes} prefix */
export const openDeletePrefix = prefix => openPrefixDialog('Delete prefix', prefix, true);
