// Sends the reader of an old address to the section that has replaced it. build_site.py defines REDIRECTS before this code.
(() => {
  const root = new URL(".", document.currentScript.src);
  const page = decodeURIComponent(location.pathname.slice(root.pathname.length));
  const target = REDIRECTS[page + decodeURIComponent(location.hash)] ?? REDIRECTS[page];
  if (target) location.replace(new URL(target, root));
})();
