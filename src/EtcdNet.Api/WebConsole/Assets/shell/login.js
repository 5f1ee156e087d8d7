// The login form.
import { call, token } from '../core/api.js';
import { poll } from '../core/poll.js';
import { fill, h, patch } from '../ui/dom.js';
import { errorNotice, notice } from '../ui/states.js';
import { button, memberCommand } from '../ui/widgets.js';
import { themeButton } from './theme.js';

const QUORUM_POLL_MS = 3000;

const noQuorum = () => [
  notice('error', 'No quorum.', 'Signing in needs a leader, and this member has none. If this lasts longer than an '
    + 'election, start the stopped members or find the cause with this command.'),
  memberCommand('doctor'),
];

/**
 * @param {HTMLElement} root
 * @param {AbortSignal} signal
 * @param {{hasExpired?: boolean, hasSignedOut?: boolean, hasEdit: boolean}} state
 * @param {() => void} onsuccess
 */
export function showLogin(root, signal, { hasExpired, hasSignedOut, hasEdit }, onsuccess) {
  const name = h('input', { autocomplete: 'username', autocapitalize: 'none', spellcheck: 'false', required: true });
  const password = h('input', { type: 'password', autocomplete: 'current-password' });
  const messages = h('div', null, hasExpired && notice('warning', 'Session expired.', 'Sign in again to continue.'),
    hasSignedOut && notice('info', 'Signed out.', 'This browser has forgotten your token, but a copy of it stays valid '
      + 'until it expires or your password is changed.'));
  const submit = button('Sign in', null, { type: 'submit', class: 'primary' });
  const quorum = h('div.stack');
  const checkQuorum = poll(signal, QUORUM_POLL_MS, async () => {
    const hasNoLeader = await call('inspection/session', {}, { signal }).then(() => false, error => error.isNoLeader);
    patch(quorum, hasNoLeader && noQuorum());
  });

  async function signIn() {
    submit.disabled = true;
    try {
      token.set((await call('auth/authenticate', { name: name.value, password: password.value })).token);
      onsuccess();
    } catch (error) {
      if (error.message === 'authentication is not enabled') return onsuccess();
      fill(messages, error.message.startsWith('authentication failed')
        ? notice('error', 'Sign-in failed.', 'The user name or password is incorrect.')
        : errorNotice(error));
      checkQuorum();
      submit.disabled = false;
      password.focus();
      password.select();
    }
  }

  document.title = 'Sign in · EtcdNet';
  fill(root, h('main.login', null, themeButton(),
    h('form.card', { onsubmit: signIn, 'aria-label': 'Sign in' },
      h('img', { src: 'logo.svg', alt: '', width: 40, height: 40 }),
      h('div', null, h('h1', null, 'Sign in to EtcdNet'), h('p.muted', null, 'Use your etcd user account.')),
      quorum,
      messages,
      hasEdit && notice('info', 'Your edit is kept.', 'It reopens when you sign in again. Do not reload this page.'),
      h('label.field', null, 'User name', name),
      h('label.field', null, 'Password', password),
      submit,
      !isSecureContext && h('p.muted', null, 'The password is sent over an unencrypted connection.'))));
  name.focus();
}
