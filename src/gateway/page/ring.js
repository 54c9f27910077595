// @ts-check
/** The Chord ring as a picture, and the colours of servers. */

const SVG = 'http://www.w3.org/2000/svg';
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
 * @param {string} name
 * @param {Record<string, string>} attributes
 * @param {(Node | string)[]} children
 */
function shape(name, attributes, ...children) {
  const element = /** @type {SVGElement} */ (document.createElementNS(SVG, name));
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

/**
 * Each block belongs to the first position at or after its name. So a position owns the arc from
 * the position before it.
 * @param {import('./cluster.js').Server[]} servers
 * @param {import('./cluster.js').RegisteredNode[]} absent nodes that are down
 */
export function drawRing(servers, absent) {
  const absentOf = (/** @type {string} */ id) => absent.find((node) => node.id === id);
  const positions = servers
    .flatMap(({ id, ring }, index) =>
      (ring?.positions ?? absentOf(id)?.absentPositions ?? []).map((hex) => ({ at: fractionOf(hex), index })),
    )
    .sort((a, b) => a.at - b.at);
  /** @type {string[]} */
  const arcs = servers.map(() => '');
  positions.forEach(({ at, index }, i) => {
    const from = i === 0 ? (positions.at(-1)?.at ?? 0) - 1 : (positions[i - 1]?.at ?? 0);
    arcs[index] += arc(from, at);
  });
  const paths = servers.flatMap(({ id, ring }, index) => {
    if (ring === null) {
      const down = shape('title', {}, `${id} is down`);
      return absentOf(id) ? [shape('path', { class: 'arc down', d: arcs[index] ?? '' }, down)] : [];
    }
    const title = shape('title', {}, `${id}: ${(ring.share * 100).toFixed(1)} %`);
    const leaves = ring.mode === 'active' ? '' : ' leaves';
    return [paint(shape('path', { class: `arc${leaves}`, d: arcs[index] ?? '' }, title), index)];
  });
  const nodes = paths.length;
  const shares = servers.flatMap(({ id, ring }) =>
    ring ? [`${id} ${(ring.share * 100).toFixed(0)} %`] : [],
  );
  return shape(
    'svg',
    { viewBox: '-100 -100 200 200', role: 'img', 'aria-label': `Shares of the ring: ${shares.join(', ')}` },
    ...paths,
    shape('text', { class: 'count', y: '2' }, String(nodes)),
    shape('text', { class: 'unit', y: '20' }, nodes === 1 ? 'block node' : 'block nodes'),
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
