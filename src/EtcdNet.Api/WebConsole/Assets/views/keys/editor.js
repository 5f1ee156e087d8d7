// The dialogs that create, edit, restore and delete a key.
import { formatKey, parseKey } from '../../core/bytes.js';
import { size } from '../../core/format.js';
import { writeKey } from '../../core/keys.js';
import { currentRoute, href } from '../../core/route.js';
import { brokenJson } from '../../core/value.js';
import { confirmAction, openDialog, openForm, submitDialog } from '../../ui/dialog.js';
import { fill, h } from '../../ui/dom.js';
import { notice } from '../../ui/states.js';
import { button, keyText, toast } from '../../ui/widgets.js';
import { diffView, versionDiff } from './diff-view.js';
import { createValueInput } from './value-input.js';

/** @import { KeyValue } from '../../core/keys.js' */

const guard = shown => shown ? `it is still at revision ${shown.mod_revision}` : 'it does not exist';

function conflict(shown, current, value) {
  const cause = !shown ? 'A key with this name already exists.'
    : !current ? 'The key was deleted after you loaded it.'
      : `The key was changed at revision ${current.mod_revision}, after you loaded revision ${shown.mod_revision}.`;
  const advice = current?.value === value ? 'It already has your value.'
    : shown ? 'Nothing was changed. Close this dialog to see the current state.' : 'Nothing was changed.';
  return notice('error', 'Conflict.', `${cause} ${advice}`);
}

/** @param {KeyValue} shown */
export function confirmDelete(shown) {
  const text = ['This deletes ', keyText(shown.key), ` if ${guard(shown)}.`];
  confirmAction('Delete key?', text, 'Delete', async () => {
    const { succeeded, current } = await writeKey(shown.key, shown, null);
    return succeeded ? toast('The key was deleted.') : conflict(shown, current, null);
  });
}

/**
 * Writes an earlier value as a new version, after the user has reviewed the change.
 * @type {(shown: KeyValue | null, earlier: KeyValue) => void}
 */
export function confirmRestore(shown, earlier) {
  const { key, value, lease, mod_revision } = earlier;
  openForm('Restore version?', 'Restore', [
    h('p', null, `This writes the value of revision ${mod_revision} to `, keyText(key), ` if ${guard(shown)}.`,
      shown?.lease ? ' The key keeps its current lease.' : lease && ' The key will have no lease and will not expire.'),
    versionDiff(shown, earlier),
  ], async () => {
    const { succeeded, current } = await writeKey(key, shown, value);
    return succeeded ? toast('The version was restored.') : conflict(shown, current, value);
  }).classList.add('wide');
}

/**
 * Edits a value, and writes it after the user has reviewed the change.
 * @param {KeyValue | null} shown The version to edit, or null to create a key.
 * @param {import('../../core/bytes.js').Bytes} [prefix] The start of a new key's name.
 */
export function openEditor(shown, prefix = '') {
  const messages = h('div');
  const name = h('input.mono', { spellcheck: 'false', autocomplete: 'off', required: true, value: formatKey(prefix) });
  const input = createValueInput(shown?.value ?? '', problem => fill(messages, problem));
  const review = h('div.stack', { hidden: true });
  const form = h('form.stack', { onsubmit: showReview },
    shown ? h('p', null, keyText(shown.key)) : h('div', null, h('label.field', null, 'Key', name),
      h('p.detail', null, 'Write \\xNN for any byte and \\\\ for a backslash.')),
    input.element,
    h('div.dialog-actions', null,
      button('Cancel', () => dialog.close()), button('Review', null, { type: 'submit', class: 'primary' })));
  const dialog = openDialog(shown ? 'Edit key' : 'New key', messages, form, review);
  dialog.classList.add('wide');
  if (shown) input.focus();
  else name.setSelectionRange(name.value.length, name.value.length);

  function setReviewing(isReviewing) {
    [form.hidden, review.hidden] = [isReviewing, !isReviewing];
    fill(messages);
    (isReviewing ? review.querySelector('.primary') : input).focus();
  }

  function showReview(event) {
    event.preventDefault();
    const key = shown?.key ?? parseKey(name.value);
    const value = input.read();
    if (value === null) return;
    const syntaxError = shown && brokenJson(shown.value, value);
    fill(review,
      syntaxError && notice('warning', 'The value is no longer valid JSON.', `${syntaxError}.`),
      h('p', null, `This writes ${size(value.length)} to `, keyText(key), ` if ${guard(shown)}.`,
        shown?.lease && ' The key keeps its lease.'),
      diffView(shown?.value ?? '', value),
      h('div.dialog-actions', null, button('Back', () => setReviewing(false)),
        button('Cancel', () => dialog.close()),
        button('Save', () => submitDialog(dialog, messages, () => save(key, value)), { class: 'primary' })));
    setReviewing(true);
  }

  async function save(key, value) {
    const { succeeded, current } = await writeKey(key, shown, value);
    if (!succeeded) return conflict(shown, current, value);
    toast(shown ? 'The key was saved.' : 'The key was created.');
    if (shown || !dialog.isConnected) return;
    location.assign(href('keys', { prefix: currentRoute().params.get('prefix'), key: formatKey(key) }));
  }
}
