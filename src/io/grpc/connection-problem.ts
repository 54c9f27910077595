import { X509Certificate } from 'node:crypto';
import { connect } from 'node:tls';
import { type ServiceError, status } from '@grpc/grpc-js';
import type { TlsKeys } from '../../ports/transport-keys.ts';
import { splitAddress } from '../http/split-address.ts';
import { principalOfName } from '../tls/client-key.ts';
import { BACKDATED_MS } from '../tls/cluster-key.ts';
import { RENEWAL_AGE_MS } from '../tls/key-ring.ts';

/** Why a connection fails although the server may run. Starting servers does not help then. */
export type ProblemKind = 'key' | 'clock' | 'dns';

const KEY_MISSING = 'the server expects a key: name its file with --key, or for a mount with -o key=FILE';
export const KEY_UNWANTED = 'the server has no keys, and is reached without one';
export const OTHER_KEY = 'the server has the key of another cluster';
const CLOCKS = 'the clocks of the two machines differ';
const UNREACHABLE = 'not reachable';
const SLOW = 'connected, but no answer in time';

/** Time for the handshake that shows whether a server has keys. */
const PROBE_TIMEOUT_MS = 2_000;

/** What a failed connection has seen. */
export interface Attempt {
  readonly keys: TlsKeys | undefined;
  /** `ip:port` that has accepted a TCP connection. */
  readonly reached: string | undefined;
  /** Start of the server's certificate, if this side has accepted it. Unix time. */
  readonly serverValidFromMs: number | undefined;
}

/**
 * The kind of the reason in a message. Reasons travel as text, in reports and between processes.
 */
export function problemKind(message: string): ProblemKind | undefined {
  if ([KEY_MISSING, KEY_UNWANTED, OTHER_KEY].some((reason) => message.includes(reason))) return 'key';
  if (message.includes(CLOCKS)) return 'clock';
  return message.includes(': DNS ') ? 'dns' : undefined;
}

/** Whether a process listens there. It may be overloaded, so waiting can help. */
export const isSlow = (message: string): boolean => message.includes(SLOW);

/** How a call has ended. */
export type CallStatus = Pick<ServiceError, 'code' | 'details'>;

/** Why a call got no answer, in a few words. */
export async function connectionProblem({ code, details }: CallStatus, attempt: Attempt): Promise<string> {
  const { keys, reached, serverValidFromMs } = attempt;
  if (code === status.DEADLINE_EXCEEDED) return reached === undefined ? 'no answer in time' : SLOW;
  if (code !== status.UNAVAILABLE) return details;
  // With other details, the connection was open before it broke.
  if (reached === undefined || !details.startsWith('No connection established')) return UNREACHABLE;
  if (/connect E[A-Z]+/.test(details)) return UNREACHABLE;
  if (keys === undefined) return (await hasKeys(reached)) ? KEY_MISSING : UNREACHABLE;
  const own = serverValidFromMs === undefined ? undefined : ownCertificateProblem(keys, serverValidFromMs);
  return handshakeProblem(details) ?? own ?? UNREACHABLE;
}

const dateText = (ms: number): string => `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

/** From the words of OpenSSL. */
function handshakeProblem(details: string): string | undefined {
  if (/wrong version number|packet length too long/i.test(details)) return KEY_UNWANTED;
  const state = /certificate (is not yet valid|has expired)/i.exec(details)?.[1];
  if (state !== undefined) {
    return `${CLOCKS}: here it is ${dateText(Date.now())}, and the certificate of the server ${state}`;
  }
  return /certificate/i.test(details) ? OTHER_KEY : undefined;
}

/**
 * A server that refuses a certificate closes the connection without a reason. The server's own
 * certificate bounds its time, because it is renewed after RENEWAL_AGE_MS. Undefined: the
 * certificate of this side is valid throughout these bounds.
 */
function ownCertificateProblem(keys: TlsKeys, serverValidFromMs: number): string | undefined {
  const { certificates, expiresMs } = keys.identity();
  const validFromMs = Date.parse(new X509Certificate(certificates).validFrom);
  const earliestMs = serverValidFromMs + BACKDATED_MS;
  if (validFromMs <= earliestMs && earliestMs + RENEWAL_AGE_MS <= expiresMs) return undefined;
  const valid = `${dateText(validFromMs)} to ${dateText(expiresMs)}`;
  return `the server has refused a certificate that is valid from ${valid}; probably ${CLOCKS}, or did when the key was made`;
}

/**
 * A server with keys closes a connection without TLS. So does a proxy whose server is down, and
 * only a handshake tells the two apart. The certificate is only looked at, and no data is sent.
 */
function hasKeys(endpoint: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ ...splitAddress(endpoint), rejectUnauthorized: false, ALPNProtocols: ['h2'] });
    socket.setTimeout(PROBE_TIMEOUT_MS, () => socket.destroy());
    socket.once('secureConnect', () => {
      resolve(principalOfName(socket.getPeerCertificate().subjectaltname)?.role === 'server');
      socket.destroy();
    });
    socket.on('error', () => undefined); // `close` follows each error
    socket.once('close', () => resolve(false));
  });
}
