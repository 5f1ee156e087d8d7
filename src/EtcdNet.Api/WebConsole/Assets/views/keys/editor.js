// The dialogs that create, edit, restore and delete a key.
import { formatKey, parseKey } from '../../core/bytes.js';
import { size } from '../../core/format.js';
import { writeKey } from '../../core/keys.js';
import { currentRoute, href } from '../../core/route.js';
import { brokenJson, toEditable } from '../../core/value.js';
import { confirmAction, guardInput, openDialog, openForm, submitDialog } from '../../ui/dialog.js';
import { fill, h } from '../../ui/dom.js';
import { notice } from '../../ui/states.js';
import { button, keyText, toast } from '../../ui/widgets.js';
import { diffView, versionDiff } from './diff-view.js';
import { createValueInput } from './value-input.js';

/** @import { KeyValue } from '../../core/keys.js' */

const ESCAPE_NAMES = { '\\t': 'a tab', '\\n': 'a line feed', '\\r': 'a carriage return', '\\x20': 'a space' };

const guard = shown => shown ? `it is still at revision ${shown.mod_revision}` : 'it does not exist';

function conflict(shown, current, value, next = 'Close this dialog to see the current state.') {
  const cause = !shown ? 'A key with this name already exists.'
    : !current ? 'The key was deleted after you loaded it.'
      : `The key was changed at revision ${current.mod_revision}, after you loaded revision ${shown.mod_revision}.`;
  const advice = current?.value === value ? 'It already has your value.' : `Nothing was changed. ${next}`;
  return notice('error', 'Conflict.', `${cause} ${advice}`);
}

/** Lists the escapes of a name that stand for special bytes, because the user may have meant a backslash. */
function escapeWarning(key) {
  const escapes = new Set(formatKey(key).match(/\\(x..|u\{\w+\}|.)/g));
  escapes.delete('\\\\');
  const describe = escape => `${escape} is ${ESCAPE_NAMES[escape] ?? `the hex ${toEditable(parseKey(escape), 'hex')}`}`;
  return escapes.size > 0 && notice('warning', 'The name has special characters.',
    `${[...escapes].map(describe).join(', ')}. Write \\\\ for a backslash.`);
}

/** Describes the write of a value over the version that the user has seen. */
function describeWrite(key, base, value) {
  const error = brokenJson(base?.value ?? '', value);
  return [
    !base && escapeWarning(key),
    error && notice('warning', `The value is ${base?.value ? 'no longer' : 'not'} valid JSON.`, `${error}.`),
    h('p', null, `This writes ${size(value.length)} to `, keyText(key), ` if ${guard(base)}.`,
      base?.lease && ' The key keeps its lease.'),
    diffView(base?.value ?? '', value),
  ];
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
 * Edits a value, and writes it after the user has reviewed the change. After a conflict, the dialog shows the other
 * change, and the user can merge it into the text or overwrite it.
 * @param {KeyValue | null} shown The version to edit, or null to create a key.
 * @param {import('../../core/bytes.js').Bytes} [prefix] The start of a new key's name.
 */
export function openEditor(shown, prefix = '') {
  const [messages, otherChange] = [h('div'), h('div.diff-view')];
  const name = h('input.mono', { spellcheck: 'false', autocomplete: 'off', required: true, value: formatKey(prefix) });
  const input = createValueInput(shown?.value ?? '', problem => fill(messages, problem));
  const review = h('div.stack', { hidden: true });
  const form = h('form.stack', { onsubmit: showReview },
    shown ? h('p', null, keyText(shown.key)) : h('div', null, h('label.field', null, 'Key', name),
      h('p.detail', null, 'Write \\xNN for any byte and \\\\ for a backslash.')),
    input.element,
    h('div.dialog-actions', null,
      button('Cancel', () => dialog.close()), button('Review', null, { type: 'submit', class: 'primary' })));
  const dialog = guardInput(openDialog(shown ? 'Edit key' : 'New key', messages, otherChange, form, review));
  /** @type {{key: string, current: KeyValue | null} | undefined} What the last conflict found. */
  let found;
  dialog.classList.add('wide');
  if (shown) input.focus();
  else name.setSelectionRange(name.value.length, name.value.length);

  function setReviewing(isReviewing) {
    [form.hidden, review.hidden] = [isReviewing, !isReviewing];
    fill(messages);
    (isReviewing ? review.querySelector('[autofocus]') : input).focus();
  }

  function showReview() {
    const key = shown?.key ?? parseKey(name.value);
    const value = input.read();
    if (value === null) return;
    if (found?.key !== key) {
      found = undefined;
      fill(otherChange);
    }
    fillReview(key, value);
    setReviewing(true);
  }

  function fillReview(key, value) {
    const base = found ? found.current : shown;
    const submit = () => submitDialog(dialog, messages, () => save(key, base, value));
    fill(review, found && h('h3', null, 'Your change'), describeWrite(key, base, value),
      h('div.dialog-actions', null, button('Back', () => setReviewing(false), { autofocus: Boolean(found) }),
        button('Cancel', () => dialog.close()),
        found?.current ? button('Overwrite', submit, { class: 'danger' })
          : button('Save', submit, { class: 'primary', autofocus: !found })));
  }

  async function save(key, base, value) {
    const { succeeded, current } = await writeKey(key, base, value);
    if (!succeeded) {
      found = { key, current };
      fill(otherChange, current && [h('h3', null, 'The other change'), diffView(shown?.value ?? '', current.value)]);
      fillReview(key, value);
      return conflict(base, current, value,
        current ? 'Go back to merge the other change into your text, or overwrite it.' : 'Save to create it again.');
    }
    toast(base ? 'The key was saved.' : 'The key was created.');
    if (shown || !dialog.isConnected) return;
    location.assign(href('keys', { prefix: currentRoute().params.get('prefix'), key: formatKey(key) }));
  }
}
