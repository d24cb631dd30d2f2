// Line chart of the last minutes, drawn as SVG.

import { el, setText } from "./element.js";
import { HISTORY_MS } from "./rates.js";
import { clock, duration } from "./format.js";

/** @import { Point } from "./rates.js" */

/**
 * Line of a chart.
 *
 * @typedef {{ name: string, color: string, of: (point: Point) => number | undefined }} Line
 */

const SVG = "http://www.w3.org/2000/svg";
const WIDTH = 300;
const HEIGHT = 100;
/** Shortest time that a chart shows, in milliseconds. */
const RANGE_MIN_MS = 60_000;
/** Longest time between two points that a line connects, in milliseconds. A hidden page gets no points. */
const GAP_MS = 4_000;

/**
 * Returns the smallest of 1, 2, 5, 10, 20 … that is not below a value.
 *
 * @param {number} value
 */
function roundUp(value) {
  const unit = 10 ** Math.floor(Math.log10(value));
  return unit * ([1, 2, 5].find((step) => step * unit >= value) ?? 10);
}

/** @param {string} name */
const svg = (name) => document.createElementNS(SVG, name);

/** Chart with a legend that shows the values of the newest point, or of the point under the pointer. */
export class Chart {
  /** @type {readonly Point[]} */
  #points = [];
  #now = 0;
  /** Position of the pointer, from 0 to 1. @type {number | undefined} */
  #pointer;
  /** Time between the edges of the chart, in milliseconds. */
  #range = HISTORY_MS;
  #top = el("span", { class: "top", "aria-hidden": "true" });
  #left = el("span", { class: "left", "aria-hidden": "true" });
  #time = el("span", { class: "time" });
  #cursor = svg("line");

  /**
   * @param {string} title
   * @param {(value: number | undefined) => string} format
   * @param {number} least lowest value at the top of the chart
   * @param {readonly Line[]} lines
   */
  constructor(title, format, least, lines) {
    this.format = format;
    this.least = least;
    const picture = svg("svg");
    picture.setAttribute("viewBox", `0 0 ${WIDTH} ${HEIGHT}`);
    picture.setAttribute("preserveAspectRatio", "none");
    picture.setAttribute("aria-hidden", "true");
    this.lines = lines.map((line, index) => {
      const value = el("strong", { text: "–" });
      const entry = el("li", { class: line.color }, el("span", { text: line.name }), value);
      const area = svg("path");
      area.setAttribute("class", `area ${line.color}`);
      if (index === 0) picture.append(area);
      const path = svg("path");
      path.setAttribute("class", `line ${line.color}`);
      picture.append(path);
      return { ...line, value, entry, path, area };
    });
    this.#cursor.setAttribute("class", "cursor");
    picture.append(this.#cursor);
    const plot = el("div", { class: "plot" }, picture, this.#top, this.#left);
    plot.addEventListener("pointermove", (event) => {
      const box = plot.getBoundingClientRect();
      this.#pointer = (event.clientX - box.left) / box.width;
      this.#label();
    });
    plot.addEventListener("pointerleave", () => {
      this.#pointer = undefined;
      this.#label();
    });
    const legend = el("ul", { class: "legend" }, ...this.lines.map(({ entry }) => entry));
    this.element = el(
      "figure",
      { class: "panel chart" },
      el("figcaption", {}, el("span", { text: title }), this.#time),
      legend,
      plot,
    );
  }

  /**
   * @param {readonly Point[]} points
   * @param {number} now milliseconds
   */
  show(points, now) {
    this.#points = points;
    this.#now = now;
    this.#range = Math.min(HISTORY_MS, Math.max(RANGE_MIN_MS, now - (points[0]?.time ?? now)));
    setText(this.#left, `${duration(this.#range)} ago`);
    const values = points.flatMap((point) => this.lines.map((line) => line.of(point) ?? 0));
    const top = roundUp(Math.max(this.least, ...values));
    setText(this.#top, this.format(top));
    for (const line of this.lines) {
      let path = "",
        area = "",
        start = 0,
        before = -Infinity;
      for (const point of points) {
        const value = line.of(point);
        if (value === undefined) continue;
        const x = this.#x(point.time).toFixed(1),
          y = (HEIGHT * (1 - value / top)).toFixed(1);
        if (point.time - before > GAP_MS) {
          if (area) area += `V${HEIGHT}H${start}Z`;
          [path, area, start] = [`${path}M${x} ${y}`, `${area}M${x} ${HEIGHT}V${y}`, Number(x)];
        } else {
          [path, area] = [`${path}L${x} ${y}`, `${area}L${x} ${y}`];
        }
        before = point.time;
      }
      line.path.setAttribute("d", path);
      line.area.setAttribute("d", area && `${area}V${HEIGHT}H${start}Z`);
    }
    this.#label();
  }

  /** @param {number} time */
  #x(time) {
    return WIDTH * (1 - (this.#now - time) / this.#range);
  }

  #label() {
    const at = this.#pointer === undefined ? WIDTH : this.#pointer * WIDTH;
    const nearest = this.#points.reduce(
      (/** @type {Point | undefined} */ best, point) =>
        best && Math.abs(this.#x(best.time) - at) < Math.abs(this.#x(point.time) - at) ? best : point,
      undefined,
    );
    const isPast = this.#pointer !== undefined && nearest !== undefined;
    setText(this.#time, isPast ? clock(nearest.time) : "");
    this.#cursor.classList.toggle("on", isPast);
    if (nearest) {
      const x = this.#x(nearest.time).toFixed(1);
      for (const [name, value] of [
        ["x1", x],
        ["x2", x],
        ["y1", "0"],
        ["y2", String(HEIGHT)],
      ]) {
        this.#cursor.setAttribute(name, value);
      }
    }
    for (const line of this.lines) setText(line.value, this.format(nearest && line.of(nearest)));
  }
}
