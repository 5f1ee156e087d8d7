// Switches between the light and dark themes. The theme follows the system until the user chooses the other one.
import { iconButton } from '../ui/widgets.js';

const THEME_ITEM = 'etcdnet.theme';

export function restoreTheme() {
  const theme = localStorage.getItem(THEME_ITEM);
  if (theme) document.documentElement.dataset.theme = theme;
  else delete document.documentElement.dataset.theme;
}

function toggleTheme() {
  const system = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
  const theme = (document.documentElement.dataset.theme ?? system) === 'dark' ? 'light' : 'dark';
  if (theme === system) localStorage.removeItem(THEME_ITEM);
  else localStorage.setItem(THEME_ITEM, theme);
  restoreTheme();
}

export const themeButton = () => iconButton('Toggle theme', 'theme', toggleTheme);
