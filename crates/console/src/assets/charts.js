// Meters, bar charts and line charts. They stretch to their container, and their labels are ordinary text.

import { h } from "./dom.js";

/** @import { Child } from "./dom.js" */
/**
 * @typedef {object} Axes
 * @property {string} label
 * @property {string[]} x
 * @property {(value: number) => string} format
 * @property {number} [bottom] The lowest value of a line chart, by default 0.
 * @property {{x: string, y: string}} [titles]
 */
/** @typedef {{name: string, colour: string, dashes?: string, shape?: "area" | "dot", points: number[][]}} Line */

/** @type {(index: number) => string} */
export const colour = (index) => `var(--series-${index})`;

/**
 * Returns a bar of parts, each with its size and colour. The figures must stand beside it.
 * @type {(parts: [number, string][], whole: number) => HTMLElement}
 */
export const meter = (parts, whole) =>
  h(
    "div.meter",
    parts.map(
      ([size, background]) =>
        size > 0 && h("span", { style: { width: `max(2px, ${(100 * size) / (whole || size)}%)`, background } }),
    ),
  );

/** @type {(entries: [Child, string][]) => HTMLElement} */
export const legend = (entries) =>
  h(
    "ul.legend",
    entries.map(([name, background]) => h("li", h("i", { style: { background } }), name)),
  );

/** @type {(value: number) => number} */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value || 1));
  return ([1, 2, 3, 4, 6, 8].find((step) => step * power >= value) ?? 10) * power;
}

/** @type {(axes: Axes, top: number, shapes: Child) => HTMLElement} */
function frame({ label, x, format, bottom = 0, titles }, top, shapes) {
  const ticks = (/** @type {string[]} */ texts) => texts.map((text) => h("span", text));
  const grid = h("path", { d: "M0 0H100M0 50H100M0 100H100", stroke: "var(--line)" });
  return h(
    titles ? "div.chart.titled" : "div.chart",
    { role: "img", "aria-label": label },
    titles && h("b", titles.y),
    h("div.y", ticks([top, (top + bottom) / 2, bottom].map(format))),
    h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" }, grid, shapes),
    h("div.x", ticks([x[0], x[x.length >> 1], x[x.length - 1]])),
    titles && h("b", titles.x),
  );
}

/**
 * Returns stacked bars, one for each entry of `axes.x`.
 * @type {(axes: Axes, series: {name: string, colour: string, values: number[]}[]) => Child}
 */
export function bars(axes, series) {
  const top = roundUp(Math.max(...axes.x.map((_, at) => series.reduce((sum, { values }) => sum + values[at], 0))));
  const step = 100 / axes.x.length;
  const shapes = axes.x.map((when, at) => {
    let y = 100;
    return series.map(({ name, colour, values }) => {
      // A fast failure must still be visible.
      const height = values[at] > 1e-9 ? Math.max((100 * values[at]) / top, 1.5) : 0;
      y -= height;
      const tip = h("title", `${when}, ${name}: ${axes.format(values[at])}`);
      return height > 0 && h("rect", { x: (at + 0.12) * step, y, width: step * 0.76, height, fill: colour }, tip);
    });
  });
  return [frame(axes, top, shapes), legend(series.map(({ name, colour }) => [name, colour]))];
}

/**
 * Returns lines through points, whose first coordinate runs from 0 to 1.
 * @type {(axes: Axes, top: number, series: Line[]) => Child}
 */
export function lines(axes, top, series) {
  const { bottom = 0 } = axes;
  const shapes = series.map(({ colour, dashes, shape, points }) => {
    const d = `M${points.map(([x, y]) => `${100 * x} ${100 - (100 * (y - bottom)) / (top - bottom || 1)}`).join("L")}`;
    if (shape === "area") return h("path.area", { d, style: { fill: colour } });
    // A circle would be stretched with the chart, but the cap of a stroke is not.
    if (shape === "dot") return h("path.dot", { d: `${d}h0.001`, stroke: colour });
    return h("path", { d, stroke: colour, "stroke-width": dashes ? 1.5 : 2.5, "stroke-dasharray": dashes });
  });
  return [frame(axes, top, shapes), legend(series.map(({ name, colour }) => [name, colour]))];
}
