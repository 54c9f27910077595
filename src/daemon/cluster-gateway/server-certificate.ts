import type { GatewaySettings } from '../../gen/ringfs/v1/gateway.ts';
import type { Certificate } from '../../io/http/http-server.ts';
import { RENEWAL_AGE_MS, SET_BACK_MS_MAX } from '../../io/tls/key-ring.ts';
import { expiresMsOf, issueWebCertificate } from '../../io/tls/web-certificate.ts';

interface Held {
  /** What it was made of. */
  readonly source: string;
  readonly madeMs: number;
  readonly certificate: Certificate;
  /** Unix time. Undefined if the certificate renews itself. */
  readonly expiresSec: number | undefined;
}

/** The certificate of one server's gateway: the given one, or its own from the authority. */
export class ServerCertificate {
  readonly #ownHosts: readonly string[];
  #held: Held | undefined;

  constructor(ownHosts: readonly string[]) {
    this.#ownHosts = ownHosts;
  }

  /** Returns the same object until the settings change, or a renewal is due. */
  of({ certificate: cert, privateKey: key, isAuthority, names }: GatewaySettings, nowMs: number): Held {
    const source = [cert, ...names].join();
    const ageMs = nowMs - (this.#held?.madeMs ?? 0);
    const isDue = ageMs < -SET_BACK_MS_MAX || ageMs >= RENEWAL_AGE_MS;
    if (this.#held?.source === source && !isDue) return this.#held;
    const hosts = [...new Set([...names, ...this.#ownHosts])];
    this.#held = {
      source,
      madeMs: nowMs,
      certificate: isAuthority ? issueWebCertificate({ cert, key }, hosts, nowMs) : { cert, key },
      expiresSec: isAuthority ? undefined : expiresMsOf(cert) / 1_000,
    };
    return this.#held;
  }
}
