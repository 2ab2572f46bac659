// Keyboard shortcuts. Everything they do can also be reached with Tab and Enter.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { refresh } from "./api";
import { Dialog } from "./ui";

const THEME = "yr.theme";

export function applyTheme(): void {
  document.documentElement.style.colorScheme = localStorage.getItem(THEME) ?? "";
}

/** Choosing the system's own theme again makes the page follow the system. */
export function toggleTheme(): void {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const next = (localStorage.getItem(THEME) ?? system) === "dark" ? "light" : "dark";
  if (next === system) localStorage.removeItem(THEME);
  else localStorage.setItem(THEME, next);
  applyTheme();
}

function moveRow(by: number): void {
  const rows = [...document.querySelectorAll("main tbody tr")].filter((row) => row.querySelector("a, button"));
  const at = rows.findIndex((row) => row.contains(document.activeElement));
  rows[Math.max(0, Math.min(rows.length - 1, at + by))]?.querySelector<HTMLElement>("a, button")?.focus();
}

export function Shortcuts({ pages }: { pages: { name: string; key: string; path: string }[] }) {
  const [help, setHelp] = useState(false);
  const previous = useRef(""); // The page can render again between the two keys of a shortcut.
  useLayoutEffect(() => {
    const actions: Record<string, () => void> = {
      j: () => moveRow(1),
      k: () => moveRow(-1),
      r: refresh,
      d: toggleTheme,
      "/": () => document.querySelector<HTMLElement>("main input")?.focus(),
      "?": () => setHelp(true),
    };
    const pressed = (event: KeyboardEvent) => {
      if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]")) return;
      if (event.target instanceof HTMLInputElement) {
        if (event.key === "Escape") event.target.blur();
        return;
      }
      const page = previous.current === "g" && pages.find((p) => p.key === event.key);
      const action = page ? () => location.assign(`#/${page.path}`) : actions[event.key];
      previous.current = event.key;
      if (action) event.preventDefault();
      action?.();
    };
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  }, [pages]);
  const rows = [
    ...pages.map((p) => [`g ${p.key}`, p.name]),
    ["j", "Next row"],
    ["k", "Previous row"],
    ["/", "Filter"],
    ["r", "Refresh now"],
    ["d", "Dark or light"],
    ["Esc", "Close"],
  ];
  return (
    <>
      <button type="button" onClick={() => setHelp(true)}>
        Shortcuts <kbd>?</kbd>
      </button>
      {help && (
        <Dialog title="Keyboard shortcuts" onClose={() => setHelp(false)}>
          <ul class="keys">
            {rows.map(([keys, what]) => (
              <li key={keys}>
                {what} <kbd>{keys}</kbd>
              </li>
            ))}
          </ul>
          <footer>
            <button type="button" onClick={() => setHelp(false)}>
              Close
            </button>
          </footer>
        </Dialog>
      )}
    </>
  );
}
