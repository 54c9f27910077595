// @ts-check
/** Load and space over time. The library uPlot is a global of the page. */
import { byId, bytes, cell, make, tableRow, timeOf, update } from './dom.js';
import { colorVariable } from './ring.js';

/**
 * @typedef {import('./cluster.js').Point} Point
 * @typedef {'commits' | 'reads' | 'gets' | 'puts'} Operation
 * @typedef {{ label: string, servers: string[], operations: Operation[] }} Line
 * @typedef {(point: Point, line: Line) => number | null} Measure
 * @typedef {{ title: string, measure: Measure, format: (value: number) => string }} Chart
 */

/** @type {Record<Operation, string>} */
const OPERATIONS = {
  commits: 'commits',
  reads: 'metadata reads',
  gets: 'block reads',
  puts: 'block writes',
};
const ALL = /** @type {Operation[]} */ (Object.keys(OPERATIONS));
const HEIGHT_PX = 190;
const TABLE_ROWS = 12;
/** The time axis shows at least this span, so that it has several labels from the start. */
const SPAN_SECONDS_MIN = 180;
/** Steps of the time axis. They are whole minutes, so that the labels are short. */
const TIME_STEPS_SECONDS = [60, 120, 300, 600, 900, 1200, 1800, 3600, 7200, 21_600, 86_400];
/** Steps of an axis of sizes, so that its labels are whole numbers. */
const BYTE_STEPS = Array.from({ length: 50 }, (_, i) => 2 ** i);
/** Lines differ by their dashes too, for people who cannot tell the colours apart. */
const DASHES = [[], [8, 4], [2, 3], [10, 3, 2, 3]];

/** @type {Chart[]} */
const CHARTS = [
  {
    title: 'Throughput, requests per second',
    measure: (point, line) => ratesOf(point, line).count,
    format: (value) => value.toFixed(value < 10 ? 1 : 0),
  },
  {
    title: 'Latency, mean in milliseconds',
    measure: (point, line) => ratesOf(point, line).meanMs,
    format: (value) => value.toFixed(1),
  },
  {
    title: 'Space that blocks take',
    measure: (point, { servers }) =>
      servers.reduce((/** @type {number | null} */ sum, id) => {
        const used = point.servers[id]?.usedBytes;
        return used === undefined ? sum : (sum ?? 0) + used;
      }, null),
    format: bytes,
  },
];

/** @type {Point[]} */
let points = [];
/** @type {string[]} */
let servers = [];
/** @type {{ plot: uPlot, chart: Chart, lines: Line[] }[]} */
let plots = [];

/**
 * Requests of a line at one time. Null if no server could tell.
 * @param {Point} point
 * @param {Line} line
 */
function ratesOf(point, line) {
  const rates = line.servers.flatMap((id) =>
    line.operations.flatMap((operation) => point.servers[id]?.[operation] ?? []),
  );
  const count = rates.reduce((sum, { perSecond }) => sum + perSecond, 0);
  const ms = rates.reduce((sum, { perSecond, meanMs = 0 }) => sum + perSecond * meanMs, 0);
  return { count: rates.length === 0 ? null : count, meanMs: count === 0 ? null : ms / count };
}

/** The lines that the user has chosen. */
function linesOf() {
  const [kind, name = ''] = byId('lines', HTMLSelectElement).value.split(/:(.*)/s);
  if (kind === 'operation') {
    const operations = ALL.filter((operation) => name === '' || operation === name);
    return servers.map((id) => ({ label: id, servers: [id], operations }));
  }
  const chosen = name === '' ? servers : [name];
  return ALL.map((operation) => ({ label: OPERATIONS[operation], servers: chosen, operations: [operation] }));
}

function showChoices() {
  const select = byId('lines', HTMLSelectElement);
  const value = select.value || 'server:';
  const option = (/** @type {string} */ key, /** @type {string} */ text) =>
    make('option', { value: key }, text);
  select.replaceChildren(
    make(
      'optgroup',
      { label: 'One for each operation' },
      option('server:', 'of all servers'),
      ...servers.map((id) => option(`server:${id}`, `of ${id}`)),
    ),
    make(
      'optgroup',
      { label: 'One for each server' },
      option('operation:', 'all operations'),
      ...ALL.map((operation) => option(`operation:${operation}`, OPERATIONS[operation])),
    ),
  );
  select.value = value;
  // The chosen server can have left the cluster.
  if (select.value === '') select.value = 'server:';
}

/**
 * @param {Chart} chart
 * @param {Line[]} lines
 * @returns {uPlot.AlignedData}
 */
const dataOf = ({ measure }, lines) => [
  points.map(({ atUnixMs }) => atUnixMs / 1000),
  ...lines.map((line) => points.map((point) => measure(point, line))),
];

/** @param {string} variable */
const css = (variable) => getComputedStyle(document.documentElement).getPropertyValue(variable);

/** @param {number} unixSeconds */
const minuteOf = (unixSeconds) =>
  new Date(unixSeconds * 1000).toLocaleTimeString([], { timeStyle: 'short', hourCycle: 'h23' });

/**
 * A legend shows the value under the pointer, and else the newest one.
 * @param {(value: number) => string} format
 * @returns {uPlot.Series.Value}
 */
const legendOf = (format) => (plot, _, series, index) => {
  const values = plot.data[series] ?? [];
  const value = values[index ?? values.length - 1];
  return value === null || value === undefined ? '–' : format(value);
};

/**
 * @param {Chart} chart
 * @param {Line[]} lines
 */
function plotOf(chart, lines) {
  const { title, format } = chart;
  const frame = make('div', { 'aria-hidden': 'true' });
  byId('charts').append(make('figure', {}, make('figcaption', {}, title), frame));
  const axis = { stroke: css('--faint'), grid: { stroke: css('--line'), width: 1 }, ticks: { show: false } };
  const plot = new uPlot(
    {
      width: frame.clientWidth,
      height: HEIGHT_PX,
      cursor: { sync: { key: 'time' }, drag: { x: false, y: false } },
      // Room for the half of the last label.
      padding: [10, 18, 0, 0],
      scales: {
        x: { range: (_, min, max) => [Math.min(min, max - SPAN_SECONDS_MIN), max] },
        y: { range: (_, __, max) => [0, Math.max(max * 1.1, 1)] },
      },
      axes: [
        {
          ...axis,
          size: 30,
          space: 48,
          incrs: TIME_STEPS_SECONDS,
          values: (_, times) => times.map(minuteOf),
        },
        {
          ...axis,
          size: format === bytes ? 70 : 44,
          values: (_, values) => values.map(format),
          ...(format === bytes && { incrs: BYTE_STEPS }),
        },
      ],
      series: [
        { label: 'Time', value: legendOf((time) => timeOf(time * 1000)) },
        ...lines.map(({ label }, i) => ({
          label,
          stroke: css(colorVariable(i)),
          width: 2,
          dash: DASHES[i % DASHES.length] ?? [],
          value: legendOf(format),
        })),
      ],
    },
    dataOf(chart, lines),
    frame,
  );
  plot.setLegend({});
  return { plot, chart, lines };
}

function rebuild() {
  for (const { plot } of plots) plot.destroy();
  byId('charts').replaceChildren();
  const lines = linesOf();
  const perServer = servers.map((id) => ({ label: id, servers: [id], operations: ALL }));
  plots = CHARTS.map((chart) => plotOf(chart, chart.format === bytes ? perServer : lines));
  showTable();
}

/** The newest values, for people who cannot see the charts. */
function showTable() {
  if (!byId('values', HTMLDetailsElement).open) return;
  const columns = plots.flatMap(({ chart, lines }) => lines.map((line) => ({ chart, line })));
  const groups = plots.map(({ chart, lines }) =>
    make('th', { scope: 'colgroup', colspan: String(lines.length) }, chart.title),
  );
  const heads = columns.map(({ line }) => make('th', { scope: 'col', class: 'number' }, line.label));
  const rows = points.slice(-TABLE_ROWS).map((point) => {
    const cells = columns.map(({ chart, line }) => {
      const value = chart.measure(point, line);
      return cell('number', value === null ? '–' : chart.format(value));
    });
    return tableRow(make('th', { scope: 'row' }, timeOf(point.atUnixMs)), ...cells);
  });
  const time = make('th', { scope: 'col', rowspan: '2' }, 'Time');
  const head = make('thead', {}, tableRow(time, ...groups), tableRow(...heads));
  update(byId('values-table'), head, make('tbody', {}, ...rows.reverse()));
}

/**
 * @param {Point[]} newPoints
 * @param {string[]} newServers
 */
export function showCharts(newPoints, newServers) {
  points = newPoints;
  if (plots.length === 0 || newServers.join() !== servers.join()) {
    servers = newServers;
    showChoices();
    rebuild();
    return;
  }
  for (const { plot, chart, lines } of plots) {
    plot.setData(dataOf(chart, lines));
    plot.setLegend({});
  }
  showTable();
}

export function startCharts() {
  byId('lines').addEventListener('change', rebuild);
  byId('values').addEventListener('toggle', showTable);
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', rebuild);
  const observer = new ResizeObserver(() => {
    for (const { plot } of plots) {
      const width = plot.root.parentElement?.clientWidth ?? 0;
      if (width > 0 && width !== plot.width) plot.setSize({ width, height: HEIGHT_PX });
    }
  });
  observer.observe(byId('charts'));
}
