/** One row for each case, with a mark for RingFS's ratio to each peer on a logarithmic axis. */
import { type CaseResult, GROUPS } from '../compare/results.ts';
import { ratioOf } from './figures.ts';
import { inGroup, titleOf } from './tables.ts';

const [WIDTH, AXIS_LEFT, AXIS_RIGHT, TOP, ROW_HEIGHT] = [880, 385, 855, 76, 17];
/** The axis spans so many doublings on each side of 1. A ratio beyond that is drawn at the end. */
const DOUBLINGS = 5;

/** Peers differ in shape too, for readers who cannot tell the colours apart. */
const MARKS = [
  { colour: '#2f8fd6', path: 'm-4.5 0a4.5 4.5 0 1 0 9 0a4.5 4.5 0 1 0-9 0' },
  { colour: '#e07b00', path: 'm-4-4h8v8h-8z' },
  { colour: '#12a37f', path: 'm0-5l5 9h-10z' },
  { colour: '#cc66a7', path: 'm0-5.5l5.5 5.5l-5.5 5.5l-5.5-5.5z' },
  { colour: '#8c8c8c', path: 'm0 5l5-9h-10z' },
];

/** The chart paints its own background, because a page's theme may differ from the browser's. */
const STYLE = `<style>
.paper{fill:#fff}.band{fill:#f1f3f5}text{fill:#1f2328}line{stroke:#d0d7de}.tie{stroke:#1f2328}
@media (prefers-color-scheme:dark){.paper{fill:#0d1117}.band{fill:#1a2029}text{fill:#e6edf3}line{stroke:#3d444d}.tie{stroke:#e6edf3}}
</style>`;

const escaped = (words: string): string =>
  words.replaceAll('`', '').replaceAll('&', '&amp;').replaceAll('<', '&lt;');

function xOf(ratio: number): number {
  const doublings = Math.max(-DOUBLINGS, Math.min(DOUBLINGS, Math.log2(ratio)));
  return Math.round(AXIS_LEFT + ((AXIS_RIGHT - AXIS_LEFT) * (doublings + DOUBLINGS)) / (2 * DOUBLINGS));
}

const text = (x: number, y: number, anchor: 'start' | 'middle' | 'end', words: string): string =>
  `<text x="${x}" y="${y + 4}" text-anchor="${anchor}">${escaped(words)}</text>`;

function mark(peer: number, x: number, y: number): string {
  const { colour, path } = MARKS[peer % MARKS.length]!;
  return `<path fill="${colour}" fill-opacity="0.85" d="M${x} ${y}${path}"/>`;
}

function axis(bottom: number): string[] {
  return Array.from({ length: 2 * DOUBLINGS + 1 }, (_, at) => 2 ** (at - DOUBLINGS)).flatMap((ratio) => {
    const x = xOf(ratio);
    const isEnd = x === AXIS_LEFT || x === AXIS_RIGHT;
    const label = ratio < 1 ? `${isEnd ? '≤ ' : ''}1/${1 / ratio}` : `${isEnd ? '≥ ' : ''}${ratio}`;
    const line = `<line${ratio === 1 ? ' class="tie"' : ''} x1="${x}" x2="${x}" y1="${TOP}" y2="${bottom}"/>`;
    return [line, text(x, TOP - 10, 'middle', label), text(x, bottom + 10, 'middle', label)];
  });
}

export function chart(results: readonly CaseResult[], [system, ...peers]: readonly string[]): string {
  const bands: string[] = [];
  const rows: string[] = [];
  let top = TOP;
  for (const group of GROUPS) {
    const heading = group.replace('-', ' ');
    rows.push(`<g font-weight="bold">${text(12, top + 10, 'start', heading)}</g>`);
    top += ROW_HEIGHT;
    for (const [at, result] of inGroup(results, group).entries()) {
      const y = top + 8;
      if (at % 2 === 0) {
        bands.push(`<rect class="band" x="8" y="${top}" width="${WIDTH - 16}" height="${ROW_HEIGHT}"/>`);
      }
      rows.push(text(AXIS_LEFT - 12, y, 'end', titleOf(result)));
      for (const [index, peer] of peers.entries()) {
        const ratio = ratioOf(result, system!, peer);
        if (ratio !== undefined) rows.push(mark(index, xOf(ratio), y));
      }
      top += ROW_HEIGHT;
    }
  }
  const legendX = (index: number): number => AXIS_LEFT + 98 * index;
  const height = top + 28;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="12">`,
    `<title>The speed of ${system} divided by that of each peer</title>`,
    STYLE,
    `<rect class="paper" width="${WIDTH}" height="${height}"/>`,
    text(AXIS_LEFT - 16, 18, 'end', `The speed of ${system} divided by that of`),
    ...peers.flatMap((peer, index) => [
      mark(index, legendX(index), 18),
      text(legendX(index) + 10, 18, 'start', peer),
    ]),
    text(xOf(1) - 10, 44, 'end', `← ${system} is slower`),
    text(xOf(1) + 10, 44, 'start', `${system} is faster →`),
    ...bands,
    ...axis(top),
    ...rows,
    '</svg>\n',
  ].join('\n');
}
