// Turns terminal output into pieces of plain text with class names. Colours and bold are kept; cursor
// movements, titles and hyperlinks are dropped, and other control characters become visible.

export type Piece = { text: string; style: string };

// biome-ignore-start lint/suspicious/noControlCharactersInRegex: they are what this module is about
const ESCAPE = /\x1b(?:\[([0-?]{0,64})[ -/]{0,4}([@-~])|\][^\x07\x1b\n]{0,2048}(?:\x07|\x1b\\)|[()][0-B]|[78=>cM])/g;
const CONTROL = /[\x00-\x08\x0b-\x1f]/g;
// biome-ignore-end lint/suspicious/noControlCharactersInRegex: see above

/** A line as a terminal leaves it, roughly: a progress bar keeps only its last state. */
export const settle = (line: string) => line.split("\r").findLast(Boolean) ?? "";

export function parse(output: string): Piece[] {
  const pieces: Piece[] = [];
  let colour = "";
  let bold = false;
  let at = 0;
  const add = (end: number) => {
    const text = output.slice(at, end).replace(CONTROL, (c) => String.fromCharCode(0x2400 + c.charCodeAt(0)));
    if (text) pieces.push({ text, style: bold ? `${colour} bold` : colour });
  };
  for (const match of output.matchAll(ESCAPE)) {
    add(match.index);
    at = match.index + match[0].length;
    if (match[2] !== "m") continue;
    const codes = (match[1] ?? "").split(";").map(Number);
    for (let code = codes.shift(); code !== undefined; code = codes.shift()) {
      if (code === 0 || code === 1 || code === 22) bold = code === 1;
      if (code === 0 || code === 38 || code === 39) colour = "";
      if ((code >= 30 && code <= 37) || (code >= 90 && code <= 97)) colour = `ansi${code % 10}`;
      if (code === 38 || code === 48) codes.splice(0, codes[0] === 5 ? 2 : 4); // a palette's index, or RGB
    }
  }
  add(output.length);
  return pieces;
}
