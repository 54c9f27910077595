// @ts-check
/**
 * Time limits of requests. They measure silence, not slowness: a restore may work for an hour
 * without a byte. So while a request waits, the page asks the gateway for a sign of life.
 *
 * Time is counted in ticks. A device that has slept has then not waited.
 */

const TICK_MS = 1_000;
/** Silence of the gateway after which the page asks for a sign of life. */
const PROBE_TICKS = 3;
/** Silence of the gateway that ends a read. */
const READ_TICKS_MAX = 15;
/** Silence of the gateway that ends a change. It is longer, because the end cancels the work. */
const CHANGE_TICKS_MAX = 60;
/** Silence of one connection that ends a read or a transfer. The gateway has the same limit. */
const CONNECTION_TICKS_MAX = 120;

export const NO_ANSWER = 'The gateway does not answer.';

/** A request without an answer: the gateway is silent, or the connection is lost. */
export class Silence extends Error {
  /** @param {boolean} [isChange] */
  constructor(isChange = false) {
    super(isChange ? `${NO_ANSWER} The change may or may not have been made.` : NO_ANSWER);
  }
}

/** @typedef {'read' | 'change' | 'transfer'} Kind */

/**
 * The open requests, with the ticks since the last byte of each, and since that of any.
 * @type {Set<{ kind: Kind, end: () => void, ownTicks: number, gatewayTicks: number }>}
 */
const open = new Set();
/** Ends the request for a sign of life. @type {AbortController | undefined} */
let probing;

function gatewayIsAlive() {
  for (const each of open) each.gatewayTicks = 0;
}

/**
 * Calls `end` if a request stays silent for too long. The caller reports each sign of progress with
 * `heard`, and the end of the request with `done`.
 * @param {Kind} kind
 * @param {() => void} end
 */
export function limitSilence(kind, end) {
  const watched = { kind, end, ownTicks: 0, gatewayTicks: 0 };
  open.add(watched);
  return {
    heard() {
      watched.ownTicks = 0;
      gatewayIsAlive();
    },
    done: () => void open.delete(watched),
  };
}

/** The gateway answers this without its cluster. A proxy gives 502 or 504 in its place. */
async function probe() {
  probing = new AbortController();
  const options = { method: 'HEAD', cache: /** @type {const} */ ('no-store'), signal: probing.signal };
  const response = await fetch('/app.css', options).catch(() => undefined);
  probing = undefined;
  if (response !== undefined && response.status < 500) gatewayIsAlive();
}

setInterval(() => {
  for (const each of open) {
    const isGatewaySilent = ++each.gatewayTicks >= (each.kind === 'read' ? READ_TICKS_MAX : CHANGE_TICKS_MAX);
    const isStuck = ++each.ownTicks >= CONNECTION_TICKS_MAX && each.kind !== 'change';
    if (!isGatewaySilent && !isStuck) continue;
    open.delete(each);
    probing?.abort();
    each.end();
  }
  if (probing === undefined && [...open].some(({ gatewayTicks }) => gatewayTicks >= PROBE_TICKS))
    void probe();
}, TICK_MS);
