import type { Principal } from '../core/rules/access.ts';
import type { Deed, Outcome } from '../core/rules/audit.ts';
import type { Login } from '../gen/ringfs/v1/on_behalf.ts';

/** The peer that asked for something. */
export interface AuditPeer {
  /** Undefined: it has shown no certificate. */
  readonly who: Principal | undefined;
  /** Its address, with or without a port. */
  readonly from: string;
  /** The server that carried the request to this one. */
  readonly via?: string | undefined;
}

/** The person for whom a gateway asks, with the gateway as `via`. */
export const onBehalfOf = (login: Login | undefined, peer: AuditPeer): AuditPeer =>
  login === undefined
    ? peer
    : {
        who: { role: 'client', name: login.name, keyId: login.keyId },
        from: login.remote,
        via: peer.who?.name,
      };

export type AuditEvent = Deed & Outcome & AuditPeer;

/** Notes who changed the cluster, and who was refused. */
export interface Audit {
  /** Never throws. */
  note(event: AuditEvent): void;
}
