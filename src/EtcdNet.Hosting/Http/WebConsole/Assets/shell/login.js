// The login form.
import { call, token } from '../core/api.js';
import { fill, h } from '../ui/dom.js';
import { errorNotice, notice } from '../ui/states.js';
import { button } from '../ui/widgets.js';
import { themeButton } from './theme.js';

/** @type {(root: HTMLElement, hasExpired: boolean, onsuccess: () => void) => void} */
export function showLogin(root, hasExpired, onsuccess) {
  const name = h('input', { autocomplete: 'username', autocapitalize: 'none', spellcheck: 'false', required: true });
  const password = h('input', { type: 'password', autocomplete: 'current-password' });
  const messages = h('div', null, hasExpired && notice('warning', 'Session expired.', 'Sign in again to continue.'));
  const submit = button('Sign in', null, { type: 'submit', class: 'primary' });

  async function signIn(event) {
    event.preventDefault();
    submit.disabled = true;
    try {
      token.set((await call('auth/authenticate', { name: name.value, password: password.value })).token);
      onsuccess();
    } catch (error) {
      if (error.message === 'authentication is not enabled') return onsuccess();
      fill(messages, error.message.startsWith('authentication failed')
        ? notice('error', 'Sign-in failed.', 'The user name or password is incorrect.')
        : errorNotice(error));
      submit.disabled = false;
      password.focus();
      password.select();
    }
  }

  document.title = 'Sign in · EtcdNet';
  fill(root, h('main.login', null, themeButton(),
    h('form.card', { onsubmit: signIn, 'aria-label': 'Sign in' },
      h('img', { src: 'logo.svg', alt: '', width: 40, height: 40 }),
      h('div', null, h('h1', null, 'Sign in to EtcdNet'), h('p.muted', null, 'Use the same account as for etcdctl.')),
      messages,
      h('label.field', null, 'User name', name),
      h('label.field', null, 'Password', password),
      submit,
      !isSecureContext && h('p.muted', null, 'The password is sent over an unencrypted connection.'))));
  name.focus();
}
