// @ts-check
/** The Chord ring as a picture, and the colours of servers. */
import { shape } from './dom.js';

/** The variables --series-0 and so on in app.css. */
const COLORS = 8;
const RADIUS = 84;

/**
 * Name of the CSS variable with the colour of a server or an operation.
 * @param {number} index
 */
export const colorVariable = (index) => `--series-${index % COLORS}`;

/**
 * @template {HTMLElement | SVGElement} T
 * @param {T} element
 * @param {number} index
 */
export function paint(element, index) {
  element.style.setProperty('--series', `var(${colorVariable(index)})`);
  return element;
}

/**
 * Each block belongs to the first position at or after its name. So a position owns the arc from
 * the position before it.
 * @param {import('./cluster.js').BlockNode[]} nodes
 */
export function drawRing(nodes) {
  const positions = nodes
    .flatMap((node) => node.positions.map((hex) => ({ at: fractionOf(hex), node })))
    .sort((a, b) => a.at - b.at);
  /** @type {Map<unknown, string>} */
  const arcs = new Map();
  positions.forEach(({ at, node }, i) => {
    const from = i === 0 ? (positions.at(-1)?.at ?? 0) - 1 : (positions[i - 1]?.at ?? 0);
    arcs.set(node, `${arcs.get(node) ?? ''}${arc(from, at)}`);
  });
  const titleOf = (/** @type {import('./cluster.js').BlockNode} */ { id, ring }) =>
    ring === null ? `${id} is down` : `${id}: ${(ring.share * 100).toFixed(1)} %`;
  const paths = nodes.map((node) => {
    const state = node.ring === null ? 'down' : node.ring.mode === 'active' ? '' : 'leaves';
    const title = shape('title', {}, titleOf(node));
    return paint(shape('path', { class: `arc ${state}`, d: arcs.get(node) ?? '' }, title), node.color);
  });
  const up = nodes.filter(({ ring }) => ring !== null).length;
  const unit = nodes.length === 1 ? 'block node' : 'block nodes';
  const whole = up === nodes.length;
  const label = `Shares of the ring: ${nodes.map(titleOf).join(', ')}`;
  return shape(
    'svg',
    { viewBox: '-100 -100 200 200', role: 'img', 'aria-label': label },
    ...paths,
    shape(
      'text',
      { class: whole ? 'count' : 'count down', y: '2' },
      whole ? `${up}` : `${up} of ${nodes.length}`,
    ),
    shape('text', { class: 'unit', y: '20' }, whole ? unit : `${unit} up`),
  );
}

/**
 * A position as a part of the circle. 48 bits are exact in a number.
 * @param {string} hex
 */
const fractionOf = (hex) => Number.parseInt(hex.slice(0, 12), 16) / 2 ** 48;

/**
 * @param {number} from
 * @param {number} to
 */
function arc(from, to) {
  // An arc that ends where it begins is not drawn.
  const length = Math.min(to - from, 0.9999);
  const point = (/** @type {number} */ at) => {
    const angle = 2 * Math.PI * at;
    return `${(RADIUS * Math.sin(angle)).toFixed(2)} ${(-RADIUS * Math.cos(angle)).toFixed(2)}`;
  };
  return `M${point(to - length)}A${RADIUS} ${RADIUS} 0 ${length > 0.5 ? 1 : 0} 1 ${point(to)}`;
}
