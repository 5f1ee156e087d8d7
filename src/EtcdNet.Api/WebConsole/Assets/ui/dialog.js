// Modal dialogs.
import { fill, h } from './dom.js';
import { notice, writeErrorNotice } from './states.js';
import { button, toast } from './widgets.js';

/** @import { Child } from './dom.js' */

/** @type {(title: string, ...children: Child[]) => HTMLDialogElement} */
export function openDialog(title, ...children) {
  const dialog = h('dialog', { 'aria-label': title, onclose: () => dialog.remove(), onkeydown, oncancel },
    h('h2', null, title), children);

  // Closing a busy dialog would hide the outcome without canceling the write.
  function mayClose() {
    return dialog.ariaBusy !== 'true' && (!dialog.matches('.unsaved') || confirm('Discard your changes?'));
  }
  function oncancel(event) {
    if (event.cancelable && !mayClose()) event.preventDefault();
  }
  function onkeydown(event) {
    // The browser ignores the cancel handler for a second Escape.
    if (event.key === 'Escape' && !event.isComposing) {
      event.preventDefault();
      if (mayClose()) dialog.close();
    }
    if (event.key === 'Enter' && event.repeat && event.target.matches('button')) event.preventDefault();
  }
  dialog.addEventListener('click', ignoreDoubleClick, { capture: true });
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/** The second click of a double click would press the button that the first one put under the pointer. */
function ignoreDoubleClick(event) {
  if (event.detail < 2 || !event.target.closest('button')) return;
  event.preventDefault();
  event.stopPropagation();
}

/**
 * Keeps what the user types into a dialog until it is saved or canceled.
 * @type {(dialog: HTMLDialogElement) => HTMLDialogElement}
 */
export const guardInput = dialog => Object.assign(dialog, { oninput: () => dialog.classList.add('unsaved') });

export const hasUnsavedInput = () => document.querySelector('dialog[open].unsaved') !== null;

/**
 * Removes the open dialog from the page.
 * @returns {(() => void) | null} Shows the dialog again, with its contents. Null if no dialog is open.
 */
export function detachDialog() {
  const dialog = document.querySelector('dialog[open]');
  dialog?.remove();
  return dialog && (() => {
    // A write that was in progress may have succeeded since.
    if (!dialog.open) return;
    dialog.removeAttribute('open');
    document.body.append(dialog);
    dialog.showModal();
  });
}

/**
 * Runs a write for a dialog. The dialog closes on success and otherwise shows the problem.
 * @param {HTMLDialogElement} dialog
 * @param {HTMLElement} messages
 * @param {() => Promise<HTMLElement | void>} write Returns a message if the write was not applied.
 */
export async function submitDialog(dialog, messages, write) {
  if (dialog.ariaBusy === 'true') return;
  const setBusy = isBusy => {
    dialog.ariaBusy = String(isBusy);
    for (const control of dialog.querySelectorAll('button')) control.disabled = isBusy;
  };
  const focused = document.activeElement;
  setBusy(true);
  fill(messages);
  const problem = await write().catch(error => error.needsLogin
    ? notice('info', 'Nothing was changed.', 'The session had expired. Try again when you are signed in.')
    : writeErrorNotice(error));
  setBusy(false);
  if (!problem) return dialog.close();
  fill(messages, problem);
  if (!dialog.isConnected) toast(problem.textContent);
  else (focused.isConnected ? focused : dialog.querySelector('[autofocus]'))?.focus();
}

/**
 * Opens a dialog with a form that runs a write.
 * @type {(title: string, action: string, fields: Child, write: () => Promise<HTMLElement | void>) => HTMLDialogElement}
 */
export function openForm(title, action, fields, write) {
  const messages = h('div');
  const onsubmit = () => submitDialog(dialog, messages, write);
  const dialog = openDialog(title, messages, h('form.stack', { onsubmit }, fields, h('div.dialog-actions', null,
    button('Cancel', () => dialog.close()), button(action, null, { type: 'submit', class: 'primary' }))));
  return guardInput(dialog);
}

/**
 * Asks for confirmation of a destructive action.
 * @type {(title: string, text: Child, action: string, write: () => Promise<HTMLElement | void>) => void}
 */
export function confirmAction(title, text, action, write) {
  const messages = h('div');
  const dialog = openDialog(title, h('p', null, text), messages, h('div.dialog-actions', null,
    button('Cancel', () => dialog.close(), { autofocus: true }),
    button(action, () => submitDialog(dialog, messages, write), { class: 'danger' })));
}
