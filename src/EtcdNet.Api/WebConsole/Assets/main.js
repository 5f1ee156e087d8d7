// The entry point. It tracks the session and shows either the login form or the console.
import { apiEvents, call, token } from './core/api.js';
import { latestOnly, poll } from './core/poll.js';
import { showLogin } from './shell/login.js';
import { showShell } from './shell/shell.js';
import { restoreTheme } from './shell/theme.js';
import { detachDialog, hasUnsavedInput } from './ui/dialog.js';
import { fill, h, patch } from './ui/dom.js';
import { errorState, loading } from './ui/states.js';

const SESSION_POLL_MS = 3000;

const root = document.getElementById('app');
const nextSignal = latestOnly();

/**
 * The dialog that was open when the session expired. The same user gets it back, so that an edit is not lost.
 * If authentication was off, any user gets it.
 * @type {{user?: string, restore: (() => void) | null} | null}
 */
let interrupted = null;

/** What the views keep for the user, such as a watch, while other views or the login form are shown. */
let memory = {};

/** @param {{hasExpired?: boolean, hasSignedOut?: boolean}} cause */
function requireLogin(cause) {
  token.clear();
  detachDialog();
  fill(document.getElementById('toasts'));
  showLogin(root, nextSignal(), { ...cause, hasEdit: Boolean(interrupted?.restore) }, start);
}

function forgetUser() {
  interrupted = null;
  memory = {};
  // The address has the user's key name and search text.
  history.replaceState(null, '', '#/');
}

function signOut() {
  forgetUser();
  requireLogin({ hasSignedOut: true });
}

function start() {
  const signal = nextSignal();
  const nextShellSignal = latestOnly(signal);
  const identify = ({ auth_enabled, user, is_admin }) => JSON.stringify([auth_enabled, user, is_admin]);
  let session;
  let showState;

  function keepDialog() {
    if (session) interrupted = { user: session.user, restore: detachDialog() };
  }

  function expire() {
    keepDialog();
    requireLogin({ hasExpired: Boolean(token.get()) });
  }

  const showSplash = content => patch(root, h('main.login', null, h('h1.hidden-label', null, 'EtcdNet'), content));
  fill(root);
  showSplash(loading());
  apiEvents.addEventListener('unauthenticated', expire, { signal });
  poll(signal, SESSION_POLL_MS, async () => {
    let latest;
    try {
      latest = await call('inspection/session', {}, { signal, needsLeader: false });
    } catch (error) {
      if (signal.aborted) return;
      if (session) showState(session, error);
      else showSplash(errorState(error, h('p.muted', null, 'Retrying…')));
      return;
    }
    if (latest.auth_enabled && !latest.user) return expire();
    if (!session || identify(latest) !== identify(session)) {
      keepDialog();
      if (interrupted?.user && latest.auth_enabled && interrupted.user !== latest.user) forgetUser();
      showState = showShell(root, nextShellSignal(), latest, memory, signOut);
      interrupted?.restore?.();
      interrupted = null;
    }
    session = latest;
    showState(session);
  });
}

// Scripts handle all forms, so none may load another page.
addEventListener('submit', event => event.preventDefault());
addEventListener('beforeunload', event => {
  if (hasUnsavedInput() || interrupted?.restore) event.preventDefault();
});
restoreTheme();
start();
