// Light or dark: as the system has it, unless the user chose the other.
import { Icon } from "./icon";

const STORAGE_KEY = "holdwater-theme";
const { style } = document.documentElement;

function storage(): Storage | undefined {
  try {
    return localStorage;
  } catch {
    return undefined; // the browser blocks site data
  }
}

style.colorScheme = storage()?.getItem(STORAGE_KEY) ?? "";

function toggle(): void {
  const other = matchMedia("(prefers-color-scheme: dark)").matches ? "light" : "dark";
  style.colorScheme = style.colorScheme === other ? "" : other;
  storage()?.setItem(STORAGE_KEY, style.colorScheme);
}

export function ThemeButton() {
  return (
    <button class="quiet" title="Light or dark" aria-label="Light or dark" onClick={toggle}>
      <Icon name="theme" />
    </button>
  );
}
