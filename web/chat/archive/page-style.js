// Styles of the exported page. It must work without this app, so they are a part of the page.

export const STYLE = `
:root { color-scheme: light dark; --wall: light-dark(#ebeef6, #0e1015); --pane: light-dark(#fff, #232833);
  --own: light-dark(#cdd8ff, #353f82); --text: light-dark(#12151c, #eceef4); --muted: light-dark(#5d6577, #9ba4b8);
  --accent: light-dark(#3f55d4, #9aa8ff); --soft: light-dark(#0000000d, #ffffff14); }
* { box-sizing: border-box; }
html { background: var(--wall); color: var(--text); scroll-padding-top: 56px;
  font: 100%/1.4 system-ui, -apple-system, "Segoe UI", Roboto, "Noto Sans", "Helvetica Neue", Arial, sans-serif; }
body { max-width: 800px; margin: 0 auto; padding: 0 16px 64px; }
a { color: var(--accent); }
header { padding: 48px 0 24px; text-align: center; }
h1 { margin: 0 0 6px; font-size: 1.75rem; letter-spacing: -.02em; overflow-wrap: anywhere; text-wrap: balance; }
header p { margin: 2px 0; color: var(--muted); }
nav { display: grid; gap: 4px 12px; grid-template-columns: auto 1fr; width: fit-content; max-width: 100%; margin: 20px auto 0; padding: 12px 18px; border-radius: 16px; background: var(--pane); text-align: start; }
nav b { padding: 4px 0; font-weight: 600; }
nav a { display: inline-block; min-width: 3em; padding: 4px 6px; border-radius: 8px; text-align: center; text-decoration: none; }
nav a:hover { background: var(--soft); }
section { content-visibility: auto; contain-intrinsic-size: auto 900px; padding: 4px 0; }
h2 { position: sticky; z-index: 1; top: 8px; width: fit-content; margin: 20px auto 12px; padding: 4px 14px; border-radius: 14px; background: var(--pane); color: var(--muted); font-size: .8125rem; font-weight: 500; box-shadow: 0 1px 2px #0002; }
article { width: fit-content; max-width: min(85%, 560px); margin: 10px 0 0; padding: 7px 12px 8px; border-radius: 18px; background: var(--pane); box-shadow: 0 1px 1px #0001; overflow-wrap: anywhere; }
article.next { margin-top: 3px; }
article.own { margin-inline-start: auto; background: var(--own); }
article:target { outline: 2px solid var(--accent); }
article > b { display: block; color: light-dark(hsl(var(--hue) 65% 34%), hsl(var(--hue) 75% 76%)); font-size: .875rem; }
article p { margin: 0; white-space: pre-wrap; unicode-bidi: plaintext; }
article.large p { font-size: 2.5rem; line-height: 1.2; }
.note { margin: 10px auto 0; color: var(--muted); font-size: .8125rem; text-align: center; }
small { color: var(--muted); font-size: .75rem; }
article > small { display: block; margin-top: 1px; text-align: end; }
.own small { color: light-dark(#4b5584, #b6bde6); }
.quote { display: block; margin: 2px 0 6px; padding: 4px 10px; border-inline-start: 3px solid var(--accent); border-radius: 6px; background: var(--soft); color: inherit; font-size: .875rem; text-decoration: none; }
.quote b, .quote span { display: block; overflow: hidden; text-overflow: ellipsis; white-space: nowrap; }
img, video { display: block; width: auto; max-width: 100%; height: auto; max-height: 460px; margin: 4px 0; border-radius: 10px; }
audio { display: block; width: 300px; max-width: 100%; margin: 4px 0; }
.file { display: flex; align-items: center; gap: 10px; margin: 4px 0; padding: 10px 12px; border-radius: 10px; background: var(--soft); color: inherit; text-decoration: none; }
.file::before { flex: none; padding: 8px 5px; border-radius: 6px; background: var(--accent); color: var(--pane); font-size: .625rem; font-weight: 700; content: attr(data-type); }
.file span { min-width: 0; }
.file small { display: block; }
.reactions { display: flex; flex-wrap: wrap; gap: 4px; margin-top: 4px; }
.reactions span { padding: 1px 8px; border-radius: 12px; background: var(--soft); font-size: .875rem; }
ul { margin: 6px 0; padding: 0; list-style: none; }
li { margin-top: 6px; }
meter { display: block; width: 100%; min-width: 220px; height: 10px; }
footer { margin-top: 48px; color: var(--muted); font-size: .875rem; text-align: center; }
@media print { html { background: none; } section { content-visibility: visible; } h2 { position: static; } article { border: 1px solid #ccc; break-inside: avoid; box-shadow: none; } nav { display: none; } }
`;
