// The view is in the URL's fragment, as in #/tasks?state=failed, so every view can be linked and none collides with the API.

export type Params = Record<string, string | number | undefined>;

/** Joins a path and a query; empty parameters are left out. */
export function withQuery(path: string, params: Params): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined && value !== "") query.set(name, String(value));
  }
  return query.size ? `${path}?${query}` : path;
}

/** A template tag that escapes what it inserts: path`/actors/${system}`. */
export function path(texts: TemplateStringsArray, ...parts: string[]): string {
  return String.raw({ raw: texts }, ...parts.map(encodeURIComponent));
}

function split(): [string, URLSearchParams] {
  const [at = "", ...query] = location.hash.slice(1).split("?");
  return [at, new URLSearchParams(query.join("?"))];
}

export function segments(): string[] {
  try {
    return split()[0].split("/").filter(Boolean).map(decodeURIComponent);
  } catch {
    return ["malformed"];
  }
}

export function param(name: string): string {
  return split()[1].get(name) ?? "";
}

/** The link to the current view with other parameters. It leads to the first page unless they say otherwise. */
export function here(changes: Params): string {
  const [at, query] = split();
  return withQuery(`#${at}`, { ...Object.fromEntries(query), offset: undefined, from: undefined, ...changes });
}
