// The frame around the views: navigation, the member's state and the current user.
import { token } from '../core/api.js';
import { formatName } from '../core/bytes.js';
import { latestOnly } from '../core/poll.js';
import { currentRoute, href } from '../core/route.js';
import { detachDialog, hasUnsavedInput } from '../ui/dialog.js';
import { fill, h, patch } from '../ui/dom.js';
import { icon } from '../ui/icons.js';
import { empty, explain, notice } from '../ui/states.js';
import { iconButton, pageHeader } from '../ui/widgets.js';
import { PAGES } from './pages.js';
import { themeButton } from './theme.js';

/**
 * @param {HTMLElement} root
 * @param {AbortSignal} signal
 * @param {any} session A SessionResponse.
 * @param {Record<string, any>} memory
 * @param {() => void} signOut
 * @returns {(session: any, error?: Error) => void} Shows the member's latest state.
 */
export function showShell(root, signal, session, memory, signOut) {
  const navigation = h('nav', { 'aria-label': 'Main' });
  const member = h('div.member');
  const banner = h('div.banner');
  const view = h('div.view');
  const focusView = () => view.querySelector('h1').focus({ preventScroll: true });
  fill(root, h('div.shell', null,
    h('header.sidebar', null,
      h('button.button.skip', { type: 'button', onclick: focusView }, 'Skip to content'),
      h('div.brand', null, h('img', { src: 'logo.svg', alt: '', width: 26, height: 26 }), 'EtcdNet'),
      navigation,
      member,
      h('div.account', null,
        h('span.account-name', null, session.auth_enabled ? formatName(session.user) : 'Authentication is off'),
        themeButton(),
        session.auth_enabled && token.get() && iconButton('Sign out', 'exit', signOut))),
    h('main', null, banner, view)));

  const nextSignal = latestOnly(signal);
  const isLocked = page => page.needsRoot && !session.is_admin;
  let shown;
  let update;
  function route() {
    const { name, params } = currentRoute();
    const page = PAGES.find(candidate => candidate.name === name) ?? PAGES.find(candidate => !isLocked(candidate));
    if (page.name !== name) history.replaceState(null, '', href(page.name));
    if (page === shown && update) return update(params);
    if (!hasUnsavedInput()) detachDialog();
    document.title = `${page.title} · EtcdNet`;
    patch(navigation, PAGES.map(item => h('a', { href: href(item.name), 'aria-current': item === page && 'page' },
      icon(item.icon), h('span', null, item.title), isLocked(item) && icon('lock'))));
    const viewSignal = nextSignal();
    // A single lease is not a cluster-wide view: it needs only read permission for its keys.
    const isAllowed = !isLocked(page) || (page.name === 'leases' && params.get('id'));
    update = isAllowed ? page.show(view, viewSignal, params, session, memory) : showNeedsRoot(view, page, session);
    if (shown) focusView();
    scrollTo(0, 0);
    shown = page;
  }
  addEventListener('hashchange', route, { signal });
  route();
  return (latest, error) => showState(member, banner, latest, error);
}

function showNeedsRoot(view, page, session) {
  fill(view, pageHeader(page.title, 'This view shows the whole cluster.'), h('div.card', null,
    empty('lock', 'This view needs the root role',
      `You are signed in as ${formatName(session.user)}. `
        + 'Sign in as a user with the root role, or work with your own keys.',
      h('a.button', { href: href('keys') }, 'Browse keys'))));
}

function showState(member, banner, session, error) {
  const [tone, state] = error ? ['error', 'Disconnected']
    : session.has_leader ? ['ok', 'Connected'] : ['warning', 'No leader'];
  const role = session.assigned_role || (session.is_learner && 'learner');
  patch(member, h(`span.dot.${tone}`), h('div', null,
    h('strong', null, session.member_name, role && ` (${role})`),
    h('div.muted', null, [state, session.version].filter(Boolean).join(' · '))));
  if (error) {
    const { title, text } = explain(error);
    const others = session.other_urls?.filter(url => /^https?:\/\//.test(url))
      .map(url => [' ', h('a', { href: `${url}/console/` }, url)]);
    patch(banner, notice('error', `${title}.`,
      [`${text} The data shown may be stale. Retrying…`, others?.length > 0 && [' Other members:', others]]));
  } else {
    const cause = role === 'replica' ? 'replica is cut off from the voters' : 'member cannot reach a majority';
    patch(banner, !session.has_leader && notice('warning', 'No leader.',
      `An election is in progress, or this ${cause}. Keys cannot be read or written here.`));
  }
}
