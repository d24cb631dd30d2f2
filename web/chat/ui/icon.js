// The icons of the page: outlines on a grid of 24 by 24, drawn with a line of 1.75.

/** @type {Record<string, string>} Path data of each icon. */
const PATHS = {
  add: "M12 5v14M5 12h14",
  archive: "M4 5h16v4H4zM5.5 9v10h13V9M10 13h4",
  back: "M15 5l-7 7 7 7",
  backspace: "M9 5.5h11.5v13H9L3 12zM11.5 9.5l5 5M16.5 9.5l-5 5",
  bell: "M6 10a6 6 0 0112 0c0 5 2 6 2 7H4c0-1 2-2 2-7M10 20.5h4",
  "bell-off": "M8 5.6A6 6 0 0118 10c0 2.5.5 4 1 5M16 17H4c0-1 2-2 2-7 0-.7.1-1.3.3-2M10 20.5h4M4 4l16 16",
  block: "M12 3.5a8.5 8.5 0 100 17 8.5 8.5 0 000-17zM6 6l12 12",
  bookmark: "M6.5 4h11v16.5L12 16.3l-5.5 4.2z",
  bot: "M5 8.5h14V19H5zM12 8.5V5M12 4.5v.01M9.2 12.5v1M14.8 12.5v1M10 16.2h4M2.5 12.5v3M21.5 12.5v3",
  camera: "M4 8h3.5L9 5.5h6L16.5 8H20v11H4zM12 16.2a3.2 3.2 0 100-6.4 3.2 3.2 0 000 6.4z",
  "camera-turn":
    "M3 7.5h4.5L9 5h6l1.5 2.5H21V20H3zM8.5 13a3.5 3.5 0 016.3-1.6M15 9.8v1.8h-1.8M15.5 14a3.5 3.5 0 01-6.3 1.6M9 17.2v-1.8h1.8",
  check: "M5 12.5l4.5 4.5L19 7.5",
  clock: "M12 4.5a7.5 7.5 0 100 15 7.5 7.5 0 000-15zM12 8v4.3l2.7 1.7",
  close: "M6 6l12 12M18 6L6 18",
  collapse: "M20 10h-6V4M14 10l6.5-6.5M4 14h6v6M10 14l-6.5 6.5",
  copy: "M9 9h11v11H9zM5.5 15H4V4h11v1.5",
  crop: "M7 3v14h14M3 7h14v14",
  device: "M4 5h16v11H4zM2.5 19.5h19",
  down: "M6 9.5l6 6 6-6",
  edit: "M4.5 19.5l1-4.5L16 4.5 19.5 8 9 18.5zM13.5 7l3.5 3.5",
  expand: "M14 4h6v6M20 4l-6.5 6.5M10 20H4v-6M4 20l6.5-6.5",
  export: "M12 15V3.5M7.5 8L12 3.5 16.5 8M4 14.5V20h16v-5.5",
  eye: "M2.5 12c2.2-4 5.4-6 9.5-6s7.3 2 9.5 6c-2.2 4-5.4 6-9.5 6s-7.3-2-9.5-6zM12 14.8a2.8 2.8 0 100-5.6 2.8 2.8 0 000 5.6z",
  file: "M6 3.5h8l4.5 4.5v12.5h-12.5zM13.5 3.5V8.5h5",
  flag: "M5.5 21V4M5.5 4.5H19l-3 4.5 3 4.5H5.5",
  forward: "M9 5l7 7-7 7",
  globe: "M3 12a9 9 0 1 0 18 0 9 9 0 0 0-18 0h18M12 3c-5 5-5 13 0 18 5-5 5-13 0-18",
  group:
    "M9 11.5a3.5 3.5 0 100-7 3.5 3.5 0 000 7zM2.5 19.5c.5-3.5 3-5.5 6.5-5.5s6 2 6.5 5.5M15.5 4.8a3.5 3.5 0 010 6.4M18 14.5c2 .8 3.2 2.5 3.5 5",
  import: "M12 3.5v11M7.5 10.5l4.5 4.5 4.5-4.5M4 14.5V20h16v-5.5",
  info: "M12 3.5a8.5 8.5 0 100 17 8.5 8.5 0 000-17zM12 11v5.5M12 7.6v.3",
  key: "M8 19.5a4.5 4.5 0 100-9 4.5 4.5 0 000 9zM11.2 11.8L19 4M15.5 7.5L18 10",
  keyboard: "M3 6h18v12H3zM7 10v.01M10.3 10v.01M13.7 10v.01M17 10v.01M8 14.5h8",
  leave: "M14 4H5v16h9M10 12h10.5M17 8l4 4-4 4",
  link: "M10 14a4 4 0 005.7 0l3-3A4 4 0 0013 5.3l-1 1M14 10a4 4 0 00-5.7 0l-3 3a4 4 0 005.7 5.7l1-1",
  lock: "M5.5 10.5h13v9.5h-13zM8.5 10.5V8a3.5 3.5 0 017 0v2.5",
  "lock-open": "M5.5 10.5h13v9.5h-13zM8.5 10.5V7a3.5 3.5 0 016.8-1.2",
  megaphone: "M4 10v4h3.5L16 18V6L7.5 10zM8 14.5l1.5 5M19 9.5c1 1.5 1 3.5 0 5",
  message: "M4 5h16v12H11l-4.5 3.5V17H4z",
  mention: "M15.5 12a3.5 3.5 0 10-7 0 3.5 3.5 0 007 0zM15.5 8.5V13a2.5 2.5 0 005 0v-1a8.5 8.5 0 10-3.4 6.8",
  mic: "M12 14.5a3.2 3.2 0 003.2-3.2V6.7a3.2 3.2 0 10-6.4 0v4.6a3.2 3.2 0 003.2 3.2zM5.8 11.5a6.2 6.2 0 0012.4 0M12 17.7v3",
  "mic-off":
    "M8.8 9v2.3a3.2 3.2 0 005.2 2.5M15.2 10.5V6.7a3.2 3.2 0 00-6.1-1.3M5.8 11.5a6.2 6.2 0 0010.3 4.6M18.2 11.5c0 .8-.1 1.5-.4 2.2M12 17.7v3M4 4l16 16",
  mobile: "M8.5 3h7a2 2 0 012 2v14a2 2 0 01-2 2h-7a2 2 0 01-2-2V5a2 2 0 012-2zM11 18h2",
  money: "M3.5 6.5h17v11h-17zM12 14.8a2.8 2.8 0 100-5.6 2.8 2.8 0 000 5.6zM6.8 12v.01M17.2 12v.01",
  more: "M12 5.5v.01M12 12v.01M12 18.5v.01",
  music:
    "M8.8 17.3a2.4 2.4 0 11-4.8 0 2.4 2.4 0 014.8 0zM8.8 17.3V6l10.7-2v11.3M19.5 15.3a2.4 2.4 0 11-4.8 0 2.4 2.4 0 014.8 0z",
  palette:
    "M12 3.5a8.5 8.5 0 100 17c1.4 0 1.9-.9 1.6-2-.5-1.7.5-3 2.2-3h1.7c1.8 0 3-1.3 3-3.2C20.5 7.3 16.8 3.5 12 3.5zM7.5 11.5v.01M10.5 7.7v.01M15 8.2v.01",
  pause: "M8.5 6.5v11M15.5 6.5v11",
  pen: "M20 12v8H4V4h8M9 15l.7-3.2L18 3.5 20.5 6l-8.3 8.3z",
  person: "M12 12a4 4 0 100-8 4 4 0 000 8zM4.5 20c.5-4 3.5-6 7.5-6s7 2 7.5 6",
  photo: "M4 5h16v14H4zM4.5 16.5l4.3-4.5 4 4 2.4-2.4 4.3 4M15.3 9.2v.01",
  phone:
    "M5 4.5h3.6l1.7 4.3-2.1 1.5a12 12 0 005.5 5.5l1.5-2.1 4.3 1.7V19a1.6 1.6 0 01-1.7 1.6C10.4 20 4 13.6 3.4 6.2A1.6 1.6 0 015 4.5z",
  pin: "M9 4h6l-.5 6 3 3.5h-11l3-3.5zM12 13.5V20",
  place:
    "M12 21c-4.3-4.2-6.5-7.8-6.5-11a6.5 6.5 0 0113 0c0 3.2-2.2 6.8-6.5 11zM12 12.3a2.3 2.3 0 100-4.6 2.3 2.3 0 000 4.6z",
  play: "M8 5.5v13l10.5-6.5z",
  poll: "M5 20V10M12 20V4M19 20v-7",
  refresh: "M19 12a7 7 0 11-2-5l2 2M19 4.5V9h-4.5",
  reply: "M10 5.5L4 11.5l6 6M4.5 11.5H14c4 0 6 2.5 6 7",
  save: "M12 4v11M7.5 11l4.5 4.5L16.5 11M5 19.5h14",
  screen: "M3.5 5h17v11.5h-17zM8.5 20h7M12 13.5V8.3M9.5 10.5L12 8l2.5 2.5",
  search: "M10.5 17a6.5 6.5 0 100-13 6.5 6.5 0 000 13zM15.5 15.5L20.5 20.5",
  send: "M4.5 4.5L20.5 12 4.5 19.5 6.5 12zM6.5 12H13",
  settings:
    "M4 7h9M17 7h3M4 17h3M11 17h9M15 9.2a2.2 2.2 0 100-4.4 2.2 2.2 0 000 4.4zM9 19.2a2.2 2.2 0 100-4.4 2.2 2.2 0 000 4.4z",
  share: "M14 5.5l6 6-6 6M19.5 11.5H10c-4 0-6 2.5-6 7",
  smile: "M12 3.5a8.5 8.5 0 100 17 8.5 8.5 0 000-17zM8.3 14c.8 1.5 2 2.3 3.7 2.3s2.9-.8 3.7-2.3M9 9.5v.01M15 9.5v.01",
  sound: "M4 10v4h3.5L12 18V6l-4.5 4zM15.5 9.2a4 4 0 010 5.6M18 6.7a7.5 7.5 0 010 10.6",
  star: "M12 4l2.5 5.1 5.5.8-4 3.9 1 5.6-5-2.7-5 2.7 1-5.6-4-3.9 5.5-.8z",
  story:
    "M12 3.5a8.5 8.5 0 018.2 6.2M20.3 14a8.5 8.5 0 01-6.3 6.3M10 20.3a8.5 8.5 0 01-6.3-6.3M3.8 9.7A8.5 8.5 0 0112 3.5M12 15.2a3.2 3.2 0 100-6.4 3.2 3.2 0 000 6.4z",
  "text-size": "M2.5 19l5.5-14 5.5 14M4.5 14h7M15 19l3.3-8.5 3.2 8.5M16.2 16.3h4.2",
  tick: "M7 12.5l4 4L19 8",
  ticks: "M1.5 12.5l4 4L13.5 8M10.5 15l1.5 1.5L20.5 8",
  timer: "M12 20.5a7.5 7.5 0 100-15 7.5 7.5 0 000 15zM12 9v4l2.5 1.5M9.5 2.5h5",
  trash: "M4.5 7h15M9.5 7V4.5h5V7M6.5 7l1 13h9l1-13M10 11v5.5M14 11v5.5",
  turn: "M4 11h10v9H4zM20 13v-1.5A5.5 5.5 0 0014.5 6H11M13.5 3.2L10.7 6l2.8 2.8",
  up: "M6 14.5l6-6 6 6",
  "video-off": "M6.5 6.5h8.5v7.5M14 17.5H3.5V6.5M15 10.8l5.5-3.3v9L16.5 14M4 3.5l16.5 17",
  video: "M3.5 6.5h11.5v11H3.5zM15 10.8l5.5-3.3v9L15 13.2",
};

/** Icons that point along the text. They are mirrored where it runs from right to left. */
const DIRECTIONAL = ["back", "backspace", "forward", "leave", "reply", "send", "share"];

/**
 * Creates an icon that screen readers skip. Give the button around it an `aria-label`.
 *
 * @param {string} name A key of `PATHS`.
 * @returns {SVGSVGElement}
 */
export function icon(name) {
  const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
  const path = document.createElementNS("http://www.w3.org/2000/svg", "path");
  svg.setAttribute("viewBox", "0 0 24 24");
  svg.setAttribute("class", DIRECTIONAL.includes(name) ? "icon directional" : "icon");
  svg.setAttribute("aria-hidden", "true");
  path.setAttribute("d", PATHS[name] ?? "");
  path.setAttribute("fill", "none");
  path.setAttribute("stroke", "currentColor");
  path.setAttribute("stroke-width", name === "more" ? "3" : "1.75");
  path.setAttribute("stroke-linecap", "round");
  path.setAttribute("stroke-linejoin", "round");
  svg.append(path);
  return svg;
}
